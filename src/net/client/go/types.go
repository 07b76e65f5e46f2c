// Declares what the generated types need besides the schemas.

package predastore

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
)

// Ptr returns a pointer to value. An optional field is a pointer if its zero value means something.
func Ptr[T any](value T) *T { return &value }

// Warnings reports what a caller should know about a request that has succeeded.
type Warnings struct {
	// DegradedWrite is the number of shards that were not stored. The store rebuilds them later.
	DegradedWrite int
	// DegradedRead is the number of shards that had to be reconstructed.
	DegradedRead int
	// PoolPressure is "nearfull" if the disks will soon refuse writes.
	PoolPressure string
	// Overflow is set if the disks of the storage class were full, and others have the data.
	Overflow string
}

const (
	degradedWriteHeader = "X-Spx-Degraded-Write"
	degradedReadHeader  = "X-Spx-Degraded"
	poolPressureHeader  = "X-Predastore-Pool-Pressure"
	overflowHeader      = "X-Predastore-Overflow"
)

func warningsIn(header nats.Header) Warnings {
	return Warnings{
		DegradedWrite: shardsIn(header.Get(degradedWriteHeader)),
		DegradedRead:  shardsIn(header.Get(degradedReadHeader)),
		PoolPressure:  header.Get(poolPressureHeader),
		Overflow:      header.Get(overflowHeader),
	}
}

// shardsIn counts a warning without a number as one shard.
func shardsIn(value string) int {
	if value == "" {
		return 0
	}
	if count, err := strconv.Atoi(value); err == nil {
		return count
	}
	return 1
}

// Algorithms names checksum algorithms, separated by commas. In JSON it is a list. It is no slice, so that
// an Object and a Change can be compared with ==.
type Algorithms string

// List returns the names, such as "CRC32C".
func (a Algorithms) List() []string {
	return strings.FieldsFunc(string(a), func(r rune) bool { return r == ',' })
}

// MarshalJSON implements json.Marshaler.
func (a Algorithms) MarshalJSON() ([]byte, error) { return json.Marshal(a.List()) }

// UnmarshalJSON implements json.Unmarshaler.
func (a *Algorithms) UnmarshalJSON(document []byte) error {
	var names []string
	err := json.Unmarshal(document, &names)
	*a = Algorithms(strings.Join(names, ","))
	return err
}
