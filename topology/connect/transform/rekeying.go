package transform

// A sink that keeps rows identifies one by its record's topic and key. Its copy stays right only if the transforms keep different keys
// apart, and treat all records of one key alike, also its tombstone. No memory could hold all keys, so each step is judged by itself:
//
//	a step changes                                         example                                   the record is
//	the key, and keeps its values                          ExtractField$Key of {"id":7}              safe
//	the key, and loses or adds values                      MaskField$Key, a Cast$Key of 1.5 to int   rekeyed
//	the key, by anything but that key                      ValueToKey, a step written in Go          rekeyed
//	the topic, by anything but that topic                  Expr, TimestampRouter                     rekeyed
//	either, under a predicate that is not of the topic     RecordIsTombstone                         rekeyed
//
// A plain record without a key has no identity to lose, so its first key only needs a value.

import (
	"bytes"
	"reflect"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// identityRole is what is known of a transform's changes of keys and topics.
type identityRole struct {
	keepsKeysApart bool // and looks only at the key and the topic
	readsOnlyKey   bool
	readsOnlyTopic bool
	isSelective    bool // its predicate may pass only some records of a key
}

func identityRoleOf(kind string, c connect.Config) identityRole {
	switch kind {
	case regexRouter.Name:
		return identityRole{readsOnlyTopic: true}
	case byLogicalTableRouter.Name, toLogicalTopicRouter.Name, eventRouter.Name: // an outbox has events, and no rows
		return identityRole{keepsKeysApart: true, readsOnlyTopic: true}
	case unwrapDocument.Name:
		return identityRole{keepsKeysApart: true}
	case maskPattern.name + "$Key":
		return identityRole{keepsKeysApart: c["hash.key"] != ""}
	}
	return identityRole{readsOnlyKey: strings.HasSuffix(kind, "$Key")}
}

// Rekeyed reports whether the last record that Apply has kept may now have the key of another row, or a key or a topic that other
// records of its own row do not get.
func (c *Chain) Rekeyed() bool { return c != nil && c.rekeyed }

// rekeys takes the record as it entered the chain, its topic and key before a link, and the link's result.
func (c *Chain) rekeys(role identityRole, entered *connect.Record, topic string, key data.Value, r *connect.Record) bool {
	switch {
	case r.Topic != topic && (role.isSelective || !role.readsOnlyTopic):
		return true
	case reflect.DeepEqual(key.Tree, r.Key.Tree):
		return false
	case key.Tree == nil && entered.StoredKey == nil && !isCapturedChange(entered):
		c.newValues = appendValues(c.newValues[:0], r.Key.Tree)
		return len(c.newValues) == 0
	case role.isSelective:
		return true
	case role.readsOnlyKey:
		c.oldValues, c.newValues = appendValues(c.oldValues[:0], key.Tree), appendValues(c.newValues[:0], r.Key.Tree)
		return !bytes.Equal(c.oldValues, c.newValues)
	}
	return !role.keepsKeysApart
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
