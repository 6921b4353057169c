package transform

// A sink that keeps rows identifies one by its record's topic, and by its key or by some fields of its value. Its copy stays right only
// if the transforms keep different rows apart, and treat all records of one row alike, also its tombstone. No memory could hold all keys,
// so each step is judged by itself:
//
//	a step changes                                       example                                   the record is
//	the key, and keeps its values or adds a constant     ExtractField$Key of {"id":7}              safe
//	the key, and loses values or adds others             MaskField$Key, a Cast$Key of 1.5 to int   rekeyed
//	the key, by anything but that key                    ValueToKey, a step written in Go          rekeyed
//	the topic, by anything but that topic                Expr, TimestampRouter                     rekeyed
//	either, under a predicate that is not of the topic   RecordIsTombstone                         rekeyed
//	an identifying field of the value                    MaskPattern                               rekeyed
//
// A hash keeps values apart, so it is safe in a key, and in such a field, unless the key has that field's value and only one of the two is
// hashed. A plain record without a key has no identity to lose, so its first key only needs a value.
//
// A sink's runner decides what a rekeyed record means for its target. In a source the chain itself warns, of the keys of captured changes.
// Their topics are left to the capture, which sees whether a row really moves.

import (
	"bytes"
	"reflect"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// identityRole is what is known of a transform's changes of keys and topics.
type identityRole struct {
	keepsKeysApart bool // and looks only at the key and the topic
	readsOnlyKey   bool
	addsConstant   bool
	readsOnlyTopic bool
	hashes         bool
	readsDocuments bool // it changes the keys of envelopes and tombstones, and no others
	makesEvents    bool
	isSelective    bool // its predicate may pass only some records of a row
}

func identityRoleOf(kind string, c connect.Config) identityRole {
	switch kind {
	case regexRouter.Name:
		return identityRole{readsOnlyTopic: true}
	case byLogicalTableRouter.Name, toLogicalTopicRouter.Name:
		return identityRole{keepsKeysApart: true, readsOnlyTopic: true}
	case eventRouter.Name:
		return identityRole{makesEvents: true}
	case unwrapDocument.Name:
		return identityRole{keepsKeysApart: true, readsDocuments: true}
	case insertField.name + "$Key":
		return identityRole{addsConstant: c["partition.field"]+c["offset.field"]+c["timestamp.field"] == ""}
	}
	if isHash(kind, c) {
		return identityRole{keepsKeysApart: true, hashes: true}
	}
	return identityRole{readsOnlyKey: strings.HasSuffix(kind, "$Key")}
}

// identityWatch follows one record at a time through a chain.
type identityWatch struct {
	idFields []string
	isOff    bool

	by                   *link // the first that has rekeyed the record
	hasher               *link
	hasMask              bool     // a link may have masked the value without a hash
	ids                  [][]byte // the last text that each of idFields has had
	oldValues, newValues []byte   // scratch space
}

// IdentifyBy says whether a sink keeps the rows of the next records by key, and by which fields of their values; those may be paths.
// Without a key Rekeyed is false, and costs nothing. It overrides RekeyedKey.
func (c *Chain) IdentifyBy(isKeyed bool, fields []string) {
	if c != nil {
		c.identity.isOff, c.identity.idFields = !isKeyed, fields
	}
}

// Rekeyed reports whether the last record that Apply has kept may now be taken for another row, or for a row other than that of its
// earlier versions and its tombstone.
func (c *Chain) Rekeyed() bool { return c != nil && c.identity.by != nil }

func (w *identityWatch) begin(r *connect.Record) {
	w.by, w.hasher, w.hasMask = nil, nil, false
	if w.isOff || len(w.idFields) == 0 {
		return
	}
	for len(w.ids) < len(w.idFields) {
		w.ids = append(w.ids, nil)
	}
	row := rowOf(r.Value)
	for i, name := range w.idFields {
		w.ids[i] = appendID(w.ids[i][:0], row, name)
	}
}

// follow takes the record as it entered the chain, its topic, key and value before a link, and the link's result.
func (w *identityWatch) follow(l *link, entered *connect.Record, topic string, key, value data.Value, r *connect.Record) {
	if w.isOff || w.by != nil {
		return
	}
	isMoved := r.Topic != topic && isOfSink(entered) && (l.identity.isSelective || !l.identity.readsOnlyTopic)
	if isMoved || w.changesKey(l.identity, entered, key, r.Key) || w.changesID(l, entered, value, r.Value) {
		w.by = l
	}
}

func (w *identityWatch) changesKey(role identityRole, entered *connect.Record, was, now data.Value) bool {
	switch {
	case reflect.DeepEqual(was.Tree, now.Tree):
		return role.readsDocuments && isOtherInTombstone(now)
	case was.Tree == nil && entered.StoredKey == nil && !isCapturedChange(entered):
		w.newValues = appendValues(w.newValues[:0], now.Tree)
		return len(w.newValues) == 0
	case role.isSelective:
		return true
	case role.readsOnlyKey, role.addsConstant:
		w.oldValues, w.newValues = appendValues(w.oldValues[:0], was.Tree), appendValues(w.newValues[:0], now.Tree)
		return !bytes.HasPrefix(w.newValues, w.oldValues) || !role.addsConstant && len(w.newValues) > len(w.oldValues)
	}
	return !role.keepsKeysApart
}

// isOtherInTombstone reports whether ExtractNewDocumentState would change a key.
func isOtherInTombstone(key data.Value) bool {
	other, err := new(documents).key(key)
	return err != nil || !reflect.DeepEqual(key.Tree, other.Tree)
}

func (w *identityWatch) changesID(l *link, entered *connect.Record, before, value data.Value) bool {
	if l.identity.hashes {
		w.hasher = l
	}
	w.hasMask = w.hasMask || l.role == masksValue && !l.identity.hashes
	_, isParsed := value.Tree.(data.Object)
	if len(w.idFields) == 0 || !isParsed && reflect.DeepEqual(before.Tree, value.Tree) { // the same text need not be parsed again
		return false
	}
	row := rowOf(value)
	for i, name := range w.idFields {
		if w.newValues = appendID(w.newValues[:0], row, name); len(w.newValues) == 0 || bytes.Equal(w.newValues, w.ids[i]) {
			continue
		}
		isNew, isHashed := len(w.ids[i]) == 0, l.identity.hashes && !l.identity.isSelective
		// A new field may be a masked one under another name.
		mayBeMasked := isNew && w.hasMask && !hasValues(entered.Value, w.newValues)
		if !isNew && !isHashed || mayBeMasked {
			return true
		}
		w.ids[i], w.newValues = w.newValues, w.ids[i]
	}
	return false
}

// rowOf returns the fields of a value or of its envelope's row, also from JSON that a converter has left as text.
func rowOf(value data.Value) data.Object {
	if _, isParsed := value.Tree.(data.Object); !isParsed {
		value = data.Value{Tree: fieldsOfKey(value)}
	}
	row, _ := change.Row(value)
	fields, _ := row.Tree.(data.Object)
	return fields
}

// appendID appends the values of a field. Unlike Field.Get it takes all that any sink could mean by a name: in any case, and as a path.
func appendID(dst []byte, fields data.Object, path string) []byte {
	first, rest, isPath := strings.Cut(path, ".")
	for _, f := range fields {
		if inner, isObject := f.Value.(data.Object); strings.EqualFold(f.Name, path) {
			dst = appendValues(dst, f.Value)
		} else if isPath && isObject && f.Name == first {
			dst = appendID(dst, inner, rest)
		}
	}
	return dst
}

// end takes the record before and after the chain.
func (w *identityWatch) end(entered, r *connect.Record) {
	if w.by == nil && w.hasher != nil && slices.ContainsFunc(w.idFields, func(name string) bool { return leavesKey(name, entered, r) }) {
		w.by = w.hasher
	}
	if w.by == nil || isOfSink(entered) || !isCapturedChange(entered) {
		return
	}
	if hasOwnWarning := w.by.role == mergesKeys; !hasOwnWarning && !w.by.identity.makesEvents {
		w.by.warn("it changes the keys of captured changes, so in a copy different rows may replace each other, and updates and deletes " +
			"may miss theirs: remove it and copy the table again, or, if no sink or table keeps these rows by key, set " + RekeyedKey + "=accept")
	}
}

// leavesKey reports whether the record's original key may have had the value of a field, and its present key does not, so that a
// tombstone would name its row by another text.
func leavesKey(name string, entered, r *connect.Record) bool {
	was, now := appendID(nil, rowOf(entered.Value), name), appendID(nil, rowOf(r.Value), name)
	switch {
	case now == nil || r.Key.Tree == nil || hasValues(r.Key, now):
		return false
	case was == nil: // it had another name, so its former value is known only if that is unchanged
		return !hasValues(entered.Value, now) || hasValues(entered.Key, now)
	}
	return hasValues(entered.Key, was)
}

// hasValues reports whether a key or a value has some texts of appendValues.
func hasValues(v data.Value, texts []byte) bool {
	return bytes.Contains(appendValues([]byte{0}, fieldsOfKey(v)), append([]byte{0}, texts...))
}

// appendValues appends the texts of a key's fields that are not null, without their names and nesting.
func appendValues(dst []byte, tree any) []byte {
	switch tree := tree.(type) {
	case nil:
	case data.Object:
		for _, m := range tree {
			dst = appendValues(dst, m.Value)
		}
	default:
		dst = append(data.AppendText(dst, data.Value{Tree: tree}), 0)
	}
	return dst
}
