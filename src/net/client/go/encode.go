// Encodes the input of a request.
//
// Invariant: the node receives what the caller gave, or the request is refused. encoding/json silently
// replaces bytes that are not UTF-8, which names another key, and omits several kinds of fields.

package predastore

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// prepare sets the document, and takes the idempotency key from the input.
func (r *request) prepare() *Error {
	if r.operation == "" || strings.ContainsAny(r.operation, "*> \t\r\n") {
		return unknownOperation(r.operation, nil)
	}
	// Marshal comes first, because it refuses cycles.
	document, err := json.Marshal(r.input)
	if err != nil {
		return local("ValidationError", "the input cannot be marshalled", err)
	}
	if r.document = document; string(document) == "null" {
		r.document = []byte("{}")
	}
	if problem := r.problemIn(reflect.ValueOf(r.input)); problem != "" {
		return invalid("input" + problem)
	}
	if !utf8.Valid(document) { // written by a json.Marshaler
		return invalid("input" + notText)
	}
	if !fitsHeader(r.idempotencyKey) {
		return invalid("IdempotencyKey " + headerRule)
	}
	if r.idempotencyKey != "" && effectOf(r.operation) == writesWithoutKey {
		return invalid(r.operation + " takes no IdempotencyKey, because its reply has a secret")
	}
	return nil
}

const (
	notText    = " is not valid UTF-8"
	headerRule = "must be UTF-8 without control characters, and must not begin or end with a space"
)

// fitsHeader reports whether NATS carries the value unchanged.
func fitsHeader(value string) bool {
	return utf8.ValidString(value) && !strings.ContainsFunc(value, unicode.IsControl) && strings.TrimSpace(value) == value
}

// problemIn returns the path to what JSON drops or changes, followed by the reason, or "".
func (r *request) problemIn(value reflect.Value) string {
	if !value.IsValid() || value.IsZero() {
		return ""
	}
	if value.Kind() == reflect.Interface {
		return r.problemIn(value.Elem())
	}
	if value.Kind() == reflect.String && !utf8.ValidString(value.String()) {
		if reason, isRefused := strings.CutPrefix(value.String(), refusedPrefix); isRefused {
			return reason
		}
		return notText
	}
	if value.CanAddr() && layoutOf(reflect.PointerTo(value.Type())).marshalsItself {
		value = value.Addr()
	}
	layout := layoutOf(value.Type())
	switch kind := value.Kind(); {
	case layout.marshalsItself:
		return problemInText(value)
	case layout.isReader:
		return " is a reader, which only PutObject and UploadPart can send"
	case kind == reflect.Pointer:
		return r.problemIn(value.Elem())
	case kind == reflect.Struct:
		return r.problemInFields(value, layout.fields)
	case kind == reflect.Map:
		for key, item := range value.Seq2() {
			if problem := cmp.Or(r.problemIn(key), r.problemIn(item)); problem != "" {
				return fmt.Sprintf("[%q]%s", fmt.Sprint(key), problem)
			}
		}
	case (kind == reflect.Slice || kind == reflect.Array) && value.Type().Elem().Kind() != reflect.Uint8:
		for i := range value.Len() {
			if problem := r.problemIn(value.Index(i)); problem != "" {
				return fmt.Sprintf("[%d]%s", i, problem)
			}
		}
	}
	return ""
}

func problemInText(value reflect.Value) string {
	if value.CanInterface() && !value.Type().Implements(jsonMarshaler) {
		if text, err := value.Interface().(encoding.TextMarshaler).MarshalText(); err != nil || !utf8.Valid(text) {
			return notText
		}
	}
	return ""
}

func (r *request) problemInFields(value reflect.Value, fields []field) string {
	for _, f := range fields {
		member, err := value.FieldByIndexErr(f.index)
		if err != nil || member.IsZero() { // the error is a nil pointer to an embedded struct
			continue
		}
		if f.name == "ClientToken" && !f.isOmitted && member.Kind() == reflect.String {
			r.hasClientToken = true
		}
		// The node refuses this too, but in a multipart upload only after the last part.
		if !f.isOmitted && strings.HasSuffix(f.name, "Match") && member.Kind() == reflect.Pointer && member.Elem().IsZero() {
			return "." + f.name + " is empty: give it an ETag, or use nil for no condition"
		}
		if f.name == "IdempotencyKey" && f.isOmitted && member.Kind() == reflect.String {
			r.idempotencyKey = member.String()
		} else if !f.isOmitted {
			if problem := r.problemIn(member); problem != "" {
				return "." + f.name + problem
			}
		} else if member.Type().Implements(readerType) {
			return "." + f.name + " is a reader, which only PutObject and UploadPart can send"
		} else if known := operationOf(r.operation); known != nil && hasMember(known.input, f.name) {
			// Other omitted fields are the caller's own data.
			return "." + f.name + ` would not be sent: it is unexported, tagged "-" or hidden by a field of the same name`
		}
	}
	return ""
}

// hasMember searches a generated type at every depth, and ignores case.
func hasMember(of reflect.Type, name string) bool {
	if of.Kind() == reflect.Pointer || of.Kind() == reflect.Slice {
		return hasMember(of.Elem(), name)
	}
	return of.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(of), func(f reflect.StructField) bool {
		return f.IsExported() && (strings.EqualFold(f.Name, name) || hasMember(f.Type, name))
	})
}

// layout is how encoding/json treats a type.
type layout struct {
	marshalsItself, isReader bool
	fields                   []field // including those of embedded structs
}

type field struct {
	name                string
	index               []int
	isTagged, isOmitted bool
}

var (
	layouts       sync.Map // by type
	jsonMarshaler = reflect.TypeFor[json.Marshaler]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
	readerType    = reflect.TypeFor[io.Reader]()
)

func layoutOf(of reflect.Type) *layout {
	if known, ok := layouts.Load(of); ok {
		return known.(*layout)
	}
	found := &layout{marshalsItself: of.Implements(jsonMarshaler) || of.Implements(textMarshaler), isReader: of.Implements(readerType)}
	if of.Kind() == reflect.Struct {
		all := fieldsOf(of, nil, nil)
		found.fields = slices.Clone(all)
		for i, f := range all {
			found.fields[i].isOmitted = f.isOmitted || slices.ContainsFunc(all, f.losesTo)
		}
	}
	layouts.Store(of, found)
	return found
}

// losesTo applies the rule of encoding/json: the shallowest field of a name wins, then a tagged one, and a
// tie omits both.
func (f field) losesTo(other field) bool {
	if other.isOmitted || other.name != f.name || slices.Equal(other.index, f.index) {
		return false
	}
	return len(other.index) < len(f.index) || len(other.index) == len(f.index) && (other.isTagged || !f.isTagged)
}

func fieldsOf(of reflect.Type, index []int, outer []reflect.Type) (fields []field) {
	if slices.Contains(outer, of) {
		return nil
	}
	for i := range of.NumField() {
		declared, at := of.Field(i), append(slices.Clone(index), i)
		tag, inner := declared.Tag.Get("json"), declared.Type
		name, _, _ := strings.Cut(tag, ",")
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		embedsStruct := declared.Anonymous && inner.Kind() == reflect.Struct
		switch {
		case tag == "-" || !declared.IsExported() && !embedsStruct:
			fields = append(fields, field{name: declared.Name, index: at, isOmitted: true})
		case embedsStruct && name == "":
			fields = append(fields, fieldsOf(inner, at, append(outer, of))...)
		default:
			fields = append(fields, field{name: cmp.Or(name, declared.Name), index: at, isTagged: name != ""})
		}
	}
	return fields
}
