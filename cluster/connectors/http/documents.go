package http

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"mime"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/htmlindex"

	"github.com/millstream-io/millstream/proto/bom"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// maxDocuments bounds the records of one body.
const maxDocuments = 1_000_000

var errTooMany = fmt.Errorf("it has more than %d records", maxDocuments)

// documentKeys returns the settings of the connectors that convert bodies to records.
func documentKeys() []connect.Key {
	return []connect.Key{
		{Name: "topic", Required: true, Doc: "the topic that the records go to"},
		{Name: "records.pointer", Doc: "a JSON pointer to the records in a body, such as /data/items; each element of an array is a record"},
		{Name: "key.pointer", Doc: "a JSON pointer to the key in a record, such as /id"},
	}
}

func writesTopic(c connect.Config) []string { return []string{c["topic"]} }

func pointerProblems(c connect.Config, keys ...string) (problems []connect.Problem) {
	for _, key := range keys {
		if p := c[key]; p != "" && p[0] != '/' {
			problems = append(problems, connect.Problem{Key: key, Message: "takes a JSON pointer, which has a slash before each name: /data/items"})
		}
	}
	return problems
}

var inPointer = strings.NewReplacer("~1", "/", "~0", "~")

// find follows a JSON pointer (RFC 6901).
func find(tree any, pointer string) (_ any, ok bool) {
	if pointer == "" {
		return tree, true
	}
	for step := range strings.SplitSeq(pointer[1:], "/") {
		switch t := tree.(type) {
		case data.Object:
			if tree, ok = t.Get(inPointer.Replace(step)); !ok {
				return nil, false
			}
		case []any:
			i, err := strconv.Atoi(step)
			if err != nil || i < 0 || i >= len(t) {
				return nil, false
			}
			tree = t[i]
		default:
			return nil, false
		}
	}
	return tree, true
}

// textAt returns "" if a pointer leads to nothing or to null.
func textAt(tree any, pointer string) string {
	if found, _ := find(tree, pointer); found != nil {
		return string(data.AppendText(nil, data.Value{Tree: found}))
	}
	return ""
}

// document becomes one record. If bad is set, the tree holds the bytes that are not JSON.
type document struct {
	tree any
	bad  error
}

func (d document) record(c connect.Config) connect.Record {
	r := connect.Record{Topic: c["topic"], Value: data.Value{Tree: d.tree}, Bad: d.bad}
	switch raw := d.tree.(type) {
	case []byte:
		r.Value = data.Bytes(raw)
	case string:
		r.Value = data.Text(raw)
	}
	if pointer := c["key.pointer"]; pointer != "" {
		if key := textAt(d.tree, pointer); key != "" {
			r.Key = data.Text(key)
		}
	}
	return r
}

// documentsIn returns the elements of the array at a pointer, or the single value there.
func documentsIn(tree any, pointer string) ([]document, error) {
	found, ok := find(tree, pointer)
	list, isList := found.([]any)
	switch {
	case !ok:
		return nil, errors.New("it has nothing at records.pointer")
	case len(list) > maxDocuments:
		return nil, errTooMany
	case !isList && found != nil:
		list = []any{found}
	}
	all := make([]document, len(list))
	for i := range list {
		all[i].tree = list[i]
	}
	return all, nil
}

// documentLines has a document for each line that is not empty.
func documentLines(body []byte) (all []document, err error) {
	number := 0
	for line := range bytes.Lines(body) {
		number++
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		if len(all) == maxDocuments {
			return nil, errTooMany
		}
		tree, err := data.ParseJSON(line)
		if err != nil {
			tree, err = bytes.Clone(line), fmt.Errorf("line %d is not JSON: %w", number, err)
		}
		all = append(all, document{tree, err})
	}
	return all, nil
}

// inUTF8 decodes a body by its byte-order mark, or else by the charset of its type.
func inUTF8(body []byte, contentType string) ([]byte, error) {
	if m, ok := bom.Of(body); ok {
		if body = body[len(m.Bytes):]; m.Encoding == nil {
			return body, nil
		}
		return m.Encoding.NewDecoder().Bytes(body)
	}
	_, parameters, _ := mime.ParseMediaType(contentType) // an invalid type names no charset
	charset := cmp.Or(parameters["charset"], "utf-8")
	e, err := htmlindex.Get(charset)
	if err != nil {
		return nil, fmt.Errorf("its charset %.40q is not known", charset)
	}
	if name, _ := htmlindex.Name(e); name == "utf-8" { // the decoder would hide invalid bytes
		return body, nil
	}
	return e.NewDecoder().Bytes(body)
}
