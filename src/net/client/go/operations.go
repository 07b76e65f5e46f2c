// Looks operations up in the generated table. A name that it lacks is still sent, because it may be an
// alias or an operation of a later release.

package predastore

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/nats-io/nats.go"
)

type effect int

const (
	reads effect = iota
	writes
	// writesWithoutKey ignores an idempotency key, because the store keeps no reply that has a secret.
	writesWithoutKey
)

type operation struct {
	name   string
	effect effect
	input  reflect.Type
}

// operations has each name also in lower case, as it is in the subject.
var operations = func() map[string]*operation {
	byName := make(map[string]*operation, 2*len(operationList))
	for i, known := range operationList {
		byName[known.name], byName[strings.ToLower(known.name)] = &operationList[i], &operationList[i]
	}
	return byName
}()

// operationOf returns nil for an unknown name.
func operationOf(name string) *operation {
	if known := operations[name]; known != nil {
		return known
	}
	return operations[strings.ToLower(name)]
}

func effectOf(name string) effect {
	if known := operationOf(name); known != nil {
		return known.effect
	}
	if strings.HasPrefix(name, "Get") || strings.HasPrefix(name, "Head") || strings.HasPrefix(name, "List") {
		return reads
	}
	return writes
}

func isRead(name string) bool { return effectOf(name) == reads }

// misspelling returns the error for a name that neither this client nor any node knows, and else nil.
// A name with dots is the end of a subject, which the table cannot judge.
func misspelling(name string, err *Error) *Error {
	isUnserved := err.undelivered || errors.Is(err, nats.ErrPermissionViolation)
	if !isUnserved || operationOf(name) != nil || strings.Contains(name, ".") {
		return nil
	}
	return unknownOperation(name, err.cause)
}

func unknownOperation(name string, cause error) *Error {
	const maxEdits = 3
	remedy, least := "the methods of Client have the names of the operations", maxEdits+1
	for _, known := range operationList {
		if edits := editDistance(strings.ToLower(name), strings.ToLower(known.name)); edits < least {
			remedy, least = "did you mean "+known.name+"?", edits
		}
	}
	return local("ValidationError", fmt.Sprintf("applications have no operation %q (%s)", name, remedy), cause)
}

// editDistance is the Levenshtein distance in bytes.
func editDistance(from, to string) int {
	row := make([]int, len(to)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(from) {
		diagonal := row[0]
		row[0]++
		for j := range len(to) {
			if from[i] != to[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(to)]
}
