package relay

// The frequent requests that release 0.3.0 sends as JSON have a second form, in Protobuf, with a codec number of its own. The actor
// system selects a codec by the type of a message, so the second form of M is the type protobuf[M]. Only forward and the handler see
// that type; all other code works with M.
//
// A node sends a request as Protobuf if its metadata table says that every node decodes it, and that no upgrade from 0.3.0 is held
// open. A handler responds in the form of the request, whatever its own table says. For a commit that node 1 forwards to node 2:
//
//	node 3 runs 0.3.0       commit, 137 →             ← responses[itemError], 136
//	node 3 is upgraded      protobuf[commit], 244 →   ← protobuf[responses[itemError]], 243
//
// The special cases:
//   - Some responses have no second form: nil, an error, and records, which have a compact codec in every release. They travel as
//     they are.
//   - A node can go back to 0.3.0 without a hold, as long as no new format was stored. Until it has registered, the tables of the
//     others still show its newer build. It rejects an unknown codec number without executing anything, so the request is sent again
//     as JSON.
//   - A node that joins may replay the metadata from its beginning, where it has one node. The gates of package meta pass such a
//     table, because they take that node for the caller. Here it is another node, whose build may be older.

import (
	"reflect"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// protobufForms lists the messages that have a second form. Each uses the lane of its JSON form, so that a change of form does not
// reorder requests. A field that is added to one of these messages needs a field in proto/peer/v1/relay.proto too.
var protobufForms = []protobufForm{
	formOf(240, small, cancelToProto, cancelFromProto),
	formOf(241, small, getVersionToProto, getVersionFromProto),
	formOf(242, small, versionToProto, versionFromProto),
	formOf(243, small, itemErrorsToProto, itemErrorsFromProto),

	formOf(244, small, commitToProto, commitFromProto),
	formOf(245, small, commitGroupToProto, commitGroupFromProto),
	formOf(246, small, committedToProto, committedFromProto),
	formOf(247, small, committedOffsetsToProto, committedOffsetsFromProto),

	formOf(248, small, addToTransactionToProto, addToTransactionFromProto),
	formOf(249, small, endTransactionToProto, endTransactionFromProto),
	formOf(250, small, endedTransactionsToProto, endedTransactionsFromProto),
	formOf(251, small, markToProto, markFromProto),

	formOf(252, small, listOffsetsToProto, listOffsetsFromProto),
	formOf(253, small, listedOffsetsToProto, listedOffsetsFromProto),
	formOf(254, small, deleteRecordsToProto, deleteRecordsFromProto),
	formOf(255, small, deletedRecordsToProto, deletedRecordsFromProto),
	formOf(256, small, fenceToProto, fenceFromProto),
	formOf(257, small, fencedToProto, fencedFromProto),

	formOf(258, small, queryPageToProto, queryPageFromProto),
	formOf(259, bulk, pageToProto, pageFromProto),

	formOf(260, small, findToProto, findFromProto),
	formOf(261, small, describeQueuesToProto, describeQueuesFromProto),
	formOf(262, bulk, queuesToProto, queuesFromProto),
}

// protobuf is a message that travels in its second form.
type protobuf[M any] struct{ Message M }

func (p protobuf[M]) unwrap() any { return p.Message }

// protobufForm is the second form of one message type, M.
type protobufForm struct {
	of    reflect.Type    // M
	wrap  func(m any) any // from M to protobuf[M]
	codec func(now func() time.Time) actors.Codec
}

// formOf builds the second form of M from the conversions to and from the generated type P. Their second argument is the node's time.
func formOf[M, T any, P interface {
	*T
	proto.Message
}](number uint32, inBulk bool, toProto func(M, time.Time) P, fromProto func(P, time.Time) M) protobufForm {
	codec := func(now func() time.Time) actors.Codec {
		return actors.Codec{
			Number: number, Type: protobuf[M]{}, Bulk: inBulk,
			Encode: func(m any) ([]byte, error) { return marshal(toProto(m.(protobuf[M]).Message, now()), inBulk) },
			Decode: func(b []byte) (any, error) {
				p := P(new(T))
				if err := proto.Unmarshal(b, p); err != nil {
					return nil, err
				}
				return protobuf[M]{fromProto(p, now())}, nil
			},
		}
	}
	return protobufForm{of: reflect.TypeFor[M](), wrap: func(m any) any { return protobuf[M]{m.(M)} }, codec: codec}
}

func marshal(m proto.Message, inBulk bool) ([]byte, error) {
	if !inBulk {
		return proto.Marshal(m)
	}
	return proto.MarshalOptions{}.MarshalAppend(make([]byte, actors.LetterRoom), m)
}

func protobufCodecs(now func() time.Time) []actors.Codec {
	return mapped(protobufForms, func(f protobufForm) actors.Codec { return f.codec(now) })
}

// protobufWrappers has the function wrap of each form, by its message type.
var protobufWrappers = func() map[reflect.Type]func(any) any {
	byType := make(map[reflect.Type]func(any) any, len(protobufForms))
	for _, f := range protobufForms {
		byType[f.of] = f.wrap
	}
	return byType
}()

// wrapProtobuf returns the second form of a message, or the message itself if it has none.
func wrapProtobuf(m any) any {
	if wrap := protobufWrappers[reflect.TypeOf(m)]; wrap != nil {
		return wrap(m)
	}
	return m
}

// unwrapProtobuf undoes wrapProtobuf, and reports whether m was in its second form.
func unwrapProtobuf(m any) (_ any, inProtobuf bool) {
	if p, ok := m.(interface{ unwrap() any }); ok {
		return p.unwrap(), true
	}
	return m, false
}

// forward sends a request to a handler of another node, in the form that all nodes know. done gets the response unwrapped.
func (r *Relay) forward(to route, deadline time.Time, q any, done func(any, error)) {
	wrap := protobufWrappers[reflect.TypeOf(q)]
	if wrap == nil || !r.maySendProtobuf() {
		r.forwardAsIs(to, deadline, q, done)
		return
	}
	r.handler(to).Ask(deadline, wrap(q), func(m any, err error) {
		if fault.CodeOf(err) == fault.UnsupportedVersion { // the node may have gone back to 0.3.0
			r.forwardAsIs(to, deadline, q, done)
			return
		}
		m, _ = unwrapProtobuf(m)
		done(m, err)
	})
}

// forwardAsIs sends a request in its first form. JSON replaces bytes that are not UTF-8, so the coordinator would take such a name
// for that of another group or producer.
func (r *Relay) forwardAsIs(to route, deadline time.Time, q any, done func(any, error)) {
	for _, name := range coordinatedNames(q) {
		if !utf8.ValidString(name) {
			done(nil, fault.New(fault.InvalidRequest, "%.80q is not UTF-8, so its request cannot be forwarded to node %d", name, to.member).
				WithHint("give groups and transactional ids names in UTF-8"))
			return
		}
	}
	r.handler(to).Ask(deadline, q, done)
}

// protobufGate is the result of maySendProtobuf for one table. It is kept because the check sorts the nodes, and formats an error for
// as long as an upgrade lasts.
type protobufGate struct {
	table *placement.Table // tables are immutable
	open  bool
}

func (r *Relay) maySendProtobuf() bool {
	t := r.Table()
	gate := r.gate.Load()
	if gate == nil || gate.table != t {
		gate = &protobufGate{table: t, open: len(t.Members) > 1 && meta.KnowProtobufRequests(t) == nil}
		r.gate.Store(gate)
	}
	return gate.open
}
