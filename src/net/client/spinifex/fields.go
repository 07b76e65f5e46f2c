// Copies between the structs of the SDK and those of the client. Both use AWS's names, so the
// fields are matched by name, and a field that the client gains needs no change here.

package spinifex

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/s3"

	predastore "predastore.example/predastore/src/net/client/go"
)

// copyInput fills the client's input, and fails for a field that would be dropped or changed.
func copyInput(input, given any) error {
	to, from := reflect.ValueOf(input).Elem(), reflect.ValueOf(given).Elem()
	for _, field := range reflect.VisibleFields(from.Type()) {
		value := from.FieldByIndex(field.Index)
		if !field.IsExported() || value.IsNil() {
			continue
		}
		target := to.FieldByName(field.Name)
		// The SDK encodes and hashes a customer's key, which this copy would not.
		if !target.IsValid() || strings.HasPrefix(field.Name, "SSECustomer") {
			return fmt.Errorf("%s cannot be sent over NATS. Leave it out, or use HTTPS", field.Name)
		}
		if err := assign(target, value, field.Name); err != nil {
			return err
		}
		// The client would take it as absent: MaxKeys 0 would list a full page.
		if target.CanInt() && target.IsZero() && !isEmptyBody(field.Name, given) {
			return fmt.Errorf("a %s of 0 cannot be sent with this request. Leave it out", field.Name)
		}
		// Without its version or its condition, a request would act on another object.
		if target.IsZero() && (field.Name == "VersionId" || strings.HasPrefix(field.Name, "If")) {
			return fmt.Errorf("%s is empty. Give it a value, or leave it out", field.Name)
		}
	}
	return nil
}

// isEmptyBody reports whether the field is the ContentLength of a body without bytes.
func isEmptyBody(name string, given any) bool {
	put, ok := given.(*s3.PutObjectInput)
	if !ok || name != "ContentLength" {
		return false
	}
	if put.Body == nil {
		return true
	}
	length, err := aws.SeekerLen(put.Body)
	return err == nil && length == 0
}

// copyOutput fills the fields of the SDK's output that the client's result has.
func copyOutput(output, result any) error {
	return assign(reflect.ValueOf(output).Elem(), reflect.ValueOf(result), "the result")
}

// assign leaves an empty string or time absent. Numbers and booleans are always set, because
// callers dereference a Size of 0 and an IsTruncated that is false.
func assign(to, from reflect.Value, name string) error {
	switch {
	case from.Kind() == reflect.Pointer:
		if from.IsNil() {
			return nil
		}
		return assign(to, from.Elem(), name)
	case from.IsZero() && !from.CanInt() && from.Kind() != reflect.Bool:
		return nil
	case to.Kind() == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		return assign(to.Elem(), from, name)
	case from.Type().AssignableTo(to.Type()):
		to.Set(from)
	case from.CanInt() && to.CanInt() && !to.OverflowInt(from.Int()):
		to.SetInt(from.Int())
	case from.Type() == reflect.TypeFor[time.Time]() && to.Kind() == reflect.String:
		to.SetString(from.Interface().(time.Time).UTC().Format(http.TimeFormat)) // Expires
	case from.Type() == reflect.TypeFor[predastore.Algorithms]():
		return assign(to, reflect.ValueOf(from.Interface().(predastore.Algorithms).List()), name)
	case from.Kind() == to.Kind():
		return assignParts(to, from, name)
	default:
		return mismatch(to, from, name)
	}
	return nil
}

func assignParts(to, from reflect.Value, name string) error {
	switch from.Kind() {
	case reflect.String:
		to.SetString(from.String())
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(to.Type()) {
			if value := from.FieldByName(field.Name); field.IsExported() && value.IsValid() {
				if err := assign(to.FieldByIndex(field.Index), value, field.Name); err != nil {
					return err
				}
			}
		}
	case reflect.Slice:
		to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		for at := range from.Len() {
			if err := assign(to.Index(at), from.Index(at), name); err != nil {
				return err
			}
		}
	case reflect.Map:
		return assignMetadata(to, from, name)
	default:
		return mismatch(to, from, name)
	}
	return nil
}

// assignMetadata spells the names as the SDK does over HTTP: in lower case in a request, and as
// canonical headers in a result.
func assignMetadata(to, from reflect.Value, name string) error {
	switch metadata := from.Interface().(type) {
	case map[string]string:
		spelled := make(map[string]*string, len(metadata))
		for key, value := range metadata {
			spelled[http.CanonicalHeaderKey(key)] = &value
		}
		to.Set(reflect.ValueOf(spelled))
	case map[string]*string:
		spelled := make(map[string]string, len(metadata))
		for key, value := range metadata {
			if value == nil {
				continue
			}
			if _, exists := spelled[strings.ToLower(key)]; exists {
				return fmt.Errorf("%s has %q twice, in different case. Keep one", name, key)
			}
			spelled[strings.ToLower(key)] = *value
		}
		to.Set(reflect.ValueOf(spelled))
	default:
		return mismatch(to, from, name)
	}
	return nil
}

func mismatch(to, from reflect.Value, name string) error {
	return fmt.Errorf("%s is a %s, which does not fit into a %s", name, from.Type(), to.Type())
}
