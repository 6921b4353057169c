package schemaconvert

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/millstream-io/millstream/state/schema/protobuf"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// randomFields has repeated numbers, zeros, and wire types that may be wrong.
func randomFields(r *rand.Rand, depth int) (b []byte) {
	for range r.IntN(3 * (depth + 1)) {
		if number := protowire.Number(1 + r.IntN(12)); depth > 0 && r.IntN(2) == 0 {
			b = protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), randomFields(r, depth-1))
		} else {
			b = protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), r.Uint64N(3))
		}
	}
	return b
}

// Goal: compiled messages give the trees and errors of dynamicpb, and keep nothing of an earlier record. Method: random records, some
// damaged, for decoders with all slots, few, and none.
func TestCompiledMessagesEqualDynamic(t *testing.T) {
	const common = `import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto"; import "google/protobuf/wrappers.proto";
		message M { optional M m = 1; oneof o { int64 a = 2; M b = 3; string c = 4; } repeated int32 d = 5; map<int32, M> e = 6;
		optional google.protobuf.Timestamp f = 7; optional google.protobuf.Struct g = 8; optional google.protobuf.Int64Value h = 9; `
	for seed, text := range []string{
		`syntax = "proto3"; ` + common + `bool i = 10; bytes j = 11; }`,
		`syntax = "proto2"; ` + common + `required int32 i = 10 [default = 7]; optional X j = 11; } message X { extensions 1 to 5; }`,
	} {
		parsed, err := protobuf.Language{}.Parse(text, nil)
		if err != nil {
			t.Fatal(err)
		}
		file, r, valid := parsed.(*protobuf.Schema).File, rand.New(rand.NewPCG(uint64(seed), 0)), 0
		dynamic, compiled := newProtobufFile(file, 0), []protobufFile{newProtobufFile(file, 30), newProtobufFile(file, maxSlots)}
		for range 2000 {
			payload := append([]byte{0}, randomFields(r, 3)...)
			if r.IntN(5) == 0 {
				payload[r.IntN(len(payload))] = byte(r.Uint32())
			}
			want, wantErr := dynamic.decode(payload)
			if wantErr == nil {
				valid++
			}
			for _, f := range compiled {
				if got, err := f.decode(payload); fmt.Sprintf("%#v %v", got.Tree, err) != fmt.Sprintf("%#v %v", want.Tree, wantErr) {
					t.Fatalf("%x gives %s, %v; want %s, %v", payload, data.AppendJSON(nil, got), err, data.AppendJSON(nil, want), wantErr)
				}
			}
		}
		if valid < 1000 {
			t.Errorf("only %d records are valid", valid)
		}
	}
}
