package validation

import (
	"encoding/binary"
	"fmt"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
)

// prefixBytes is the size of what Confluent's serializers write first: a zero, and the schema id.
const prefixBytes = 5

// Check is one pass over the records of a write. It does no I/O, and reads no clock.
type Check struct {
	topic   string
	rules   config.Validation
	catalog *catalog // nil if there is none, or it is too old to accept an id
	current bool     // the catalog was read after the write arrived, so it may reject an id

	// What the pass could not decide. The verdicts of a pass that has left any of it open do not count.
	needsRead  bool
	needsNames map[*knownSchema]struct{}

	subject   []byte
	violation Violation
}

// Record returns why the topic rejects a record, or nil. The result is valid until the next call.
func (c *Check) Record(r *record.Record) *Violation {
	if c.accepts("key", c.rules.Key, r.Key) && c.accepts("value", c.rules.Value, r.Value) {
		return nil
	}
	return &c.violation
}

func (c *Check) isDecided() bool { return !c.needsRead && len(c.needsNames) == 0 }

// accepts also reports true for what it cannot decide. Null passes, as in Confluent Server: a tombstone has no schema.
func (c *Check) accepts(part string, strategy config.SubjectStrategy, b []byte) bool {
	if strategy == "" || b == nil {
		return true
	}
	v := Violation{part: part, strategy: strategy}
	c.subject = c.subject[:0]
	if strategy != config.RecordNameStrategy {
		c.subject = append(append(c.subject, c.topic...), '-')
	}
	if strategy == config.TopicNameStrategy {
		c.subject = append(c.subject, part...)
		v.subject = c.subject
	}
	if len(b) < prefixBytes || b[0] != 0 {
		v.cause = noID
		c.violation = v
		return false
	}
	if c.catalog == nil {
		c.needsRead = true
		return true
	}
	v.id = schema.ID(binary.BigEndian.Uint32(b[1:]))
	switch v.cause = c.lookUp(&v, b[prefixBytes:]); {
	case v.cause == none:
		return true
	case !c.current:
		c.needsRead = true
		return true
	}
	c.violation = v
	return false
}

// lookUp completes the subject, and finds the id under it.
func (c *Check) lookUp(v *Violation, payload []byte) cause {
	s := c.catalog.schemas[v.id]
	if s == nil {
		return unknownID
	}
	if v.strategy != config.TopicNameStrategy {
		names := s.names.Load()
		if names == nil {
			if c.needsNames == nil {
				c.needsNames = map[*knownSchema]struct{}{}
			}
			c.needsNames[s] = struct{}{}
			return none
		}
		var named bool
		if c.subject, named = names.appendName(c.subject, payload); !named {
			return noRecordName
		}
		v.subject = c.subject
	}
	if _, ok := c.catalog.registered[registration{v.id, string(c.subject)}]; !ok {
		return otherSubject
	}
	return none
}

// Violation is why a key or a value is rejected. Its texts have the schema id, and no other bytes of the record.
type Violation struct {
	cause    cause
	part     string // "key" or "value"
	strategy config.SubjectStrategy
	id       schema.ID
	subject  []byte // nil if it depends on a record name that is not known
}

type cause uint8

const (
	none cause = iota
	noID
	unknownID
	noRecordName
	otherSubject
)

// String continues a sentence about the record. It does not list the subjects that have the id: the producer may not be allowed
// to see them.
func (v *Violation) String() string {
	switch v.cause {
	case noID:
		return fmt.Sprintf("its %s does not begin with the id of a schema of %s", v.part, v.where())
	case noRecordName:
		return fmt.Sprintf("its %s has the schema id %d, which gives it no record name for %v", v.part, v.id, v.strategy)
	}
	return fmt.Sprintf("its %s has the schema id %d, which is not registered under %s", v.part, v.id, v.where())
}

func (v *Violation) where() string {
	if v.subject == nil {
		return fmt.Sprintf("the subject that %v gives it", v.strategy)
	}
	return fmt.Sprintf("the subject %.300q", v.subject)
}

// Hint says what to try.
func (v *Violation) Hint() string {
	enable, strategy := config.KeyValueValidation, config.KeyValueStrategy
	if v.part == "key" {
		enable, strategy = config.KeyKeyValidation, config.KeyKeyStrategy
	}
	switch v.cause {
	case noID:
		return fmt.Sprintf("use a serializer that writes the id before the %s, not in a header, or set %s=false on the topic", v.part, enable)
	case noRecordName:
		return fmt.Sprintf("write a named Avro type, a message of the Protobuf schema, or a JSON Schema with a title; or change %s", strategy)
	}
	return "register the schema under that subject in this cluster's registry, again if it was deleted, and give the serializer the topic's " +
		strategy
}
