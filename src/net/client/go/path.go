// Limits the body bytes that are on their way to one node, over all uploads, by the measured rate.
// src/net/bus/body/send-path.ts is the same algorithm, and explains it.
//
// Invariant: one sender at a time has the turn, so chunks are counted in the order of the socket.

package predastore

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	minLimitBytes    = 16 << 10
	firstLimitBytes  = 32 << 10
	smallBytes       = 64 << 10
	smallQueueTime   = 100 * time.Millisecond
	fastBytesPerMs   = 4000
	fastFor          = 2 * time.Second
	queueTime        = 10 * time.Millisecond
	maxLatency       = 500 * time.Millisecond
	latencySamples   = 3
	minPeriod        = 500 * time.Millisecond
	periodRoundTrips = 20
	pingsPerLimit    = 4
	turnRoundTrips   = 32
	unusedPathTime   = 2 * time.Second
)

// paths are found by the part that all data subjects of a node share, or by its suffix for bodies that
// fit one message.
type paths struct {
	sync.Mutex
	byNode map[string]*path
}

type path struct {
	*sync.Mutex           // that of paths
	waiting               []*sender
	turn                  *sender
	streams               int64
	left, fastUntil       time.Time
	sent, marked, arrived int64
	limit, proven         int64
	latencies             []time.Duration
	latency, lowest       time.Duration
	periodStart           time.Time // zero until the first chunk of a period
	isEmptying            bool
}

// mark is the state of the path when a ping was sent.
type mark struct {
	at          time.Time
	sent, ahead int64
}

func (all *paths) join(node string) *path {
	all.Lock()
	defer all.Unlock()
	maps.DeleteFunc(all.byNode, func(_ string, p *path) bool { return p.streams == 0 && time.Since(p.left) > unusedPathTime })
	if all.byNode[node] == nil {
		all.byNode[node] = &path{Mutex: &all.Mutex, limit: firstLimitBytes, lowest: maxLatency}
	}
	all.byNode[node].streams++
	return all.byNode[node]
}

// carriesWhole reports whether one message of this size is known not to hold up others for long.
func (all *paths) carriesWhole(node string, bytes int64) bool {
	if bytes <= smallBytes {
		return true
	}
	all.Lock()
	defer all.Unlock()
	p := all.byNode[node]
	return p != nil && time.Now().Before(p.fastUntil)
}

func (p *path) leave(s *sender) {
	p.Lock()
	defer p.Unlock()
	p.streams, p.left = p.streams-1, time.Now()
	p.waiting = slices.DeleteFunc(p.waiting, func(other *sender) bool { return other == s })
	if p.turn == s {
		p.turn = nil
	}
	for _, unanswered := range s.marks {
		p.arrived = max(p.arrived, unanswered.sent)
	}
	s.marks = nil
	p.advance()
}

func (p *path) chunkBytes() int64 {
	p.Lock()
	defer p.Unlock()
	return p.limit/max(pingsPerLimit, p.streams/turnRoundTrips) + 1
}

// takeTurn queues the sender unless it may send a chunk now. The chunk that begins a period follows a ping.
func (p *path) takeTurn(s *sender) (hasTurn, beginsPeriod bool) {
	p.Lock()
	defer p.Unlock()
	if p.isFree() {
		p.turn = s
	}
	if p.turn != s && !slices.Contains(p.waiting, s) {
		p.waiting = append(p.waiting, s)
	}
	if beginsPeriod = p.turn == s && p.periodStart.IsZero(); beginsPeriod {
		p.periodStart = time.Now()
	}
	return p.turn == s, beginsPeriod
}

// count reports whether a ping must follow the chunk that was just sent.
func (p *path) count(bytes int) bool {
	p.Lock()
	defer p.Unlock()
	p.sent += int64(bytes)
	isPingDue := p.sent-p.marked >= p.limit/pingsPerLimit
	p.isEmptying = isPingDue && time.Since(p.periodStart) >= p.period()
	return isPingDue
}

func (p *path) endTurn() {
	p.Lock()
	defer p.Unlock()
	p.turn = nil
	p.advance()
}

// mark is called before every ping.
func (p *path) mark(s *sender) {
	p.Lock()
	defer p.Unlock()
	p.marked = p.sent
	s.marks = append(s.marks, mark{time.Now(), p.sent, p.sent - p.arrived})
}

// confirm is called for the answer to the sender's oldest ping.
func (p *path) confirm(s *sender) {
	p.Lock()
	defer p.Unlock()
	if len(s.marks) == 0 {
		return
	}
	answered := s.marks[0]
	s.marks = s.marks[1:]
	took := time.Since(answered.at)
	if answered.ahead == 0 {
		p.latencies = append(p.latencies[max(0, len(p.latencies)+1-latencySamples):], took)
		p.latency, p.lowest = min(maxLatency, slices.Min(p.latencies)), min(p.lowest, took)
	}
	if answered.ahead >= max(firstLimitBytes, took.Milliseconds()*fastBytesPerMs) {
		p.fastUntil = answered.at.Add(fastFor)
	}
	small := min(smallBytes, answered.ahead*smallQueueTime.Milliseconds()/max(1, took.Milliseconds()))
	allowed := p.latency + max(queueTime, p.lowest/2)
	fit := max(small, int64(float64(answered.ahead)*min(2, float64(allowed)/float64(took))))
	if fit > p.proven || took > p.period() {
		p.proven = fit
	}
	p.limit, p.arrived = max(p.limit, fit), max(p.arrived, answered.sent)
	p.advance()
}

func (p *path) period() time.Duration { return max(minPeriod, periodRoundTrips*p.latency) }

func (p *path) isFree() bool { return p.turn == nil && !p.isEmptying && p.sent-p.arrived < p.limit }

func (p *path) advance() {
	if p.isEmptying && p.arrived == p.sent {
		p.isEmptying, p.periodStart = false, time.Time{}
		p.limit, p.proven = max(minLimitBytes, p.proven), 0
	}
	if len(p.waiting) > 0 && p.isFree() {
		p.turn, p.waiting = p.waiting[0], p.waiting[1:]
		p.turn.wake()
	}
}
