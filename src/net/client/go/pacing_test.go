// These tests need no cluster.

package predastore

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

func TestOnlyAFastPathCarriesLargeMessages(t *testing.T) {
	for took, isFast := range map[time.Duration]bool{0: true, time.Second: false} {
		all, s := &paths{byNode: map[string]*path{}}, new(sender)
		p := all.join("node")
		expectEqual(t, all.carriesWhole("node", maxInlineBytes), false)
		p.count(3 * mib)
		p.mark(s)
		s.marks[0].at = time.Now().Add(-took)
		p.confirm(s)
		expectEqual(t, all.carriesWhole("node", maxInlineBytes), isFast)
	}
}

// A write gets no sign of life, while another node answers every probe.
func TestANodeIsJudgedOverAllItsTransfers(t *testing.T) {
	const put, get, other = "aaaaaaaa01", "aaaaaaaa02", "bbbbbbbb01"
	from := func(suffix, probe string) *nats.Msg {
		return &nats.Msg{Header: nats.Header{"S3-Node": {suffix}, "S3-Probe": {probe}}}
	}
	for name, row := range map[string]struct {
		downloadFrom      string
		hasLeft, isSilent bool
	}{
		"a download from its node moves":    {get, false, false},
		"one from another node moves":       {other, false, true},
		"its node has left the queue group": {get, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			in := &inbox{conn: new(nats.Conn)}
			in.nodes.byID = map[string]*node{}
			in.nodes.probed, in.nodes.answered = map[string]time.Time{}, map[answer]time.Time{}
			write, download := in.newExchange(), in.newExchange()
			write.node.Store(in.nodes.find(put))
			w, isSilent := &watch{operation: "putobject", suffix: put}, false
			for range 3 * time.Second / tick {
				download.noteSign(from(row.downloadFrom, ""))
				in.nodes.noteAnswer(w.operation, from(other, "1"))
				if row.hasLeft {
					in.nodes.noteAnswer(w.operation, from(put, "left"))
				}
				isSilent = w.isSilent(write)
			}
			expectEqual(t, isSilent, row.isSilent)
		})
	}
}
