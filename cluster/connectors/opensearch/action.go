package opensearch

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// The limits of the servers.
const maxIDBytes, maxIndexBytes = 512, 255

var (
	errNoObject = errors.New("its value is no object, as a document is: look at value.converter, or put it into one with HoistField")
	errDeletion = errors.New("it is a deletion, and behavior.on.null.values is fail")
)

// actions turns records into the lines of a request.
type actions struct {
	format, method, onNull string
	ignoreKeys             bool

	topic, index string // the last that was asked for
}

// add appends nothing for a record that asks for nothing, and for one with an error.
func (a *actions) add(dst []byte, r *connect.Record) (_ []byte, deletes bool, err error) {
	document, deletes, id := r.Value, r.Value.Tree == nil, ""
	if !a.ignoreKeys {
		document, deletes = change.Row(r.Value)
		id = idOf(r.Key)
	}
	switch {
	case deletes && a.onNull == "fail":
		return dst, false, errDeletion
	case deletes && (id == "" || a.onNull == "ignore"), !deletes && document.Tree == nil:
		return dst, false, nil
	case deletes:
		return a.head(dst, "delete", id, r), true, nil
	case id == "":
		id = r.Place.Topic + "+" + strconv.Itoa(int(r.Place.Number)) + "+" + strconv.FormatInt(int64(r.Place.Offset), 10)
	}
	verb := "index"
	if a.method == "create" {
		verb = "create"
	}
	b := a.head(dst, verb, id, r)
	body := len(b)
	if b = data.AppendJSON(b, withoutID(document, id)); b[body] != '{' {
		return dst, false, errNoObject
	}
	return append(b, '\n'), false, nil
}

func (a *actions) head(dst []byte, verb, id string, r *connect.Record) []byte {
	if a.index == "" || a.topic != r.Topic {
		a.topic, a.index = r.Topic, indexName(strings.ReplaceAll(a.format, "${topic}", r.Topic))
	}
	dst = append(append(append(dst, `{"`...), verb...), `":{"_index":`...)
	dst = data.AppendQuoted(append(data.AppendQuoted(dst, a.index), `,"_id":`...), shortened(id, maxIDBytes))
	if a.method == "versioned" {
		dst = strconv.AppendInt(append(dst, `,"version_type":"external","version":`...), int64(r.Place.Offset), 10)
	}
	return append(dst, "}}\n"...)
}

// idOf is "" without a key. A key with one field, as most tables have, is that field.
func idOf(key data.Value) string {
	if o, _ := key.Tree.(data.Object); len(o) == 1 {
		key = key.Member(0)
	}
	if key.Tree == nil {
		return ""
	}
	text := data.AppendText(nil, key)
	if _, isBytes := key.Tree.([]byte); isBytes || !utf8.Valid(text) {
		return base64.StdEncoding.EncodeToString(text)
	}
	return string(text)
}

// withoutID leaves out a member _id that repeats the id, as in documents of MongoDB: the servers refuse that name.
func withoutID(document data.Value, id string) data.Value {
	o, _ := document.Tree.(data.Object)
	i := slices.IndexFunc(o, func(m data.Member) bool { return m.Name == "_id" })
	if i < 0 || idOf(document.Member(i)) != id {
		return document
	}
	if document.Tree = slices.Delete(slices.Clone(o), i, i+1); document.Schema != nil && i < len(document.Schema.Fields) {
		document.Schema = &data.Schema{Type: data.TypeStruct, Fields: slices.Delete(slices.Clone(document.Schema.Fields), i, i+1)}
	}
	return document
}

// indexName is a name that the servers take as just that: no date math, no other cluster, and none of their own, which begin with a dot.
func indexName(name string) string {
	name = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || strings.ContainsRune(`\/*?"<>| ,#:`, r) {
			return '_'
		}
		return unicode.ToLower(r)
	}, name)
	if name == "" || strings.ContainsRune("_-+.", rune(name[0])) {
		name = "x" + name
	}
	return shortened(name, maxIndexBytes)
}

// shortened ends what is too long in a hash of all of it, so that two stay two.
func shortened(text string, most int) string {
	if len(text) <= most {
		return text
	}
	hash := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s-%x", strings.ToValidUTF8(text[:most-33], ""), hash[:16])
}
