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

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// The limits of the servers.
const maxIDBytes, maxIndexBytes = 512, 255

var (
	errNoObject = errors.New("its value is no object, as a document is: check value.converter, or put it into one with HoistField")
	errDeletion = errors.New("it is a deletion, and behavior.on.null.values is fail")
)

// errTruncation does not reject the record; the record is skipped.
var errTruncation = errors.New("it is a truncation: delete the documents from before it by hand")

const noVersion = -1

// action is the bulk operation for a record.
type action struct {
	target
	verb     string
	version  int64
	document []byte // nil for a deletion
	byPlace  bool   // its ID is made of its offset, and must not replace another document
	renamed  bool   // its ID has the topic's ID too
	digest   string // of its record
	takenIn  string // the index that has its ID; never an alias
	keyed    bool   // other records may have its id
	place    connect.Place
	number   int // in the batch
}

// actions turns records into actions.
type actions struct {
	format, method, onNull          string
	ignoreKeys, unwrap, timeNumbers bool
	checkConflicts                  bool
	keyless                         []string // topics

	topic, index string // the last lookup
	documents    []byte // of one batch
}

func newActions(c connect.Config) actions {
	a := actions{
		format: c["index.name.format"], method: c["write.method"], onNull: c["behavior.on.null.values"], ignoreKeys: c.Bool("key.ignore"),
		unwrap: c.Bool("unwrap"), timeNumbers: c.Bool("schema.ignore"), keyless: c.List("topic.key.ignore"),
		checkConflicts: messages.ChecksConflicts(c),
	}
	if a.method == "insert" {
		a.method = "versioned"
	}
	return a
}

// of returns an action without a verb for a record that needs no operation. suffix ends an id that is made of an offset.
func (a *actions) of(r *connect.Record, suffix string) (action, error) {
	if a.index == "" || a.topic != r.Topic {
		a.topic, a.index = r.Topic, indexName(strings.ReplaceAll(a.format, "${topic}", r.Topic))
	}
	document, deletes, id := r.Value, r.Value.Tree == nil, ""
	if !a.ignoreKeys && !slices.Contains(a.keyless, r.Topic) {
		if id = idOf(r.Key); a.unwrap {
			document, deletes = change.Row(r.Value)
		}
	}
	out := action{verb: verbs[a.method], version: noVersion, keyed: id != "", byPlace: id == "", place: r.Place, digest: r.Digest}
	switch {
	case deletes && a.onNull == "fail":
		return action{}, errDeletion
	case deletes && (id == "" || a.onNull == "ignore"):
		return action{}, nil
	case deletes:
		out.verb = "delete"
	case document.Tree == nil:
		return action{}, errTruncation
	case id == "":
		id = r.Place.Topic + "+" + strconv.Itoa(int(r.Place.Number)) + "+" + strconv.FormatInt(int64(r.Place.Offset), 10) + suffix
	}
	out.target = (target{a.index, shortened(id, maxIDBytes)})
	if out.byPlace = out.byPlace && (a.checkConflicts || a.method == "create"); a.method == "versioned" {
		out.version = int64(r.Place.Offset)
	} else if out.byPlace {
		out.verb = "create"
	}
	if deletes {
		return out, nil
	}
	if document = withoutID(document, id); a.timeNumbers {
		document = messages.TimesAsNumbers(document)
	}
	start := len(a.documents)
	a.documents = data.AppendJSON(a.documents, document)
	out.document = a.documents[start:]
	if out.document[0] != '{' {
		return action{}, errNoObject
	}
	return out, nil
}

var verbs = map[string]string{"versioned": "index", "index": "index", "create": "create", "upsert": "update"}

// appendTo adds the lines of a request.
func (a *action) appendTo(dst []byte) []byte {
	dst = append(append(append(dst, `{"`...), a.verb...), `":{"_index":`...)
	dst = data.AppendQuoted(append(data.AppendQuoted(dst, a.index), `,"_id":`...), a.id)
	switch {
	case a.version == noVersion:
	case !a.byPlace:
		dst = strconv.AppendInt(append(dst, `,"version_type":"external_gte","version":`...), a.version, 10)
	default:
		dst = strconv.AppendInt(append(dst, `,"version_type":"external","version":`...), a.version, 10)
	}
	switch dst = append(dst, "}}\n"...); a.verb {
	case "delete":
		return dst
	case "update":
		return append(append(append(dst, `{"doc_as_upsert":true,"doc":`...), a.document...), "}\n"...)
	}
	return append(append(dst, a.document...), '\n')
}

// idOf returns "" for a record without a key. A key with one field, as most tables have, gives that field.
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

// withoutID omits a member _id that repeats the ID, as in MongoDB's documents, since the servers reject that name.
func withoutID(document data.Value, id string) data.Value {
	o, _ := document.Tree.(data.Object)
	i := slices.IndexFunc(o, func(m data.Member) bool { return m.Name == "_id" })
	if i < 0 || idOf(document.Member(i)) != id {
		return document
	}
	document.Tree = slices.Delete(slices.Clone(o), i, i+1)
	if document.Schema != nil && i < len(document.Schema.Fields) {
		document.Schema = &data.Schema{Type: data.TypeStruct, Fields: slices.Delete(slices.Clone(document.Schema.Fields), i, i+1)}
	}
	return document
}

// indexName returns a name that the servers take literally: no date math, no remote cluster, and no system index, which starts
// with a dot.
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

// shortened replaces the end of an overlong text by a hash of all of it, so that different texts stay different.
func shortened(text string, most int) string {
	if len(text) <= most {
		return text
	}
	hash := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s-%x", strings.ToValidUTF8(text[:most-33], ""), hash[:16])
}
