package protobuf

import (
	"encoding/base64"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/state/schema"
)

func parse(t testing.TB, text string, referenced ...schema.Source) *Schema {
	t.Helper()
	s, err := Language{}.Parse(text, referenced)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s.(*Schema)
}

// Goal: each change that breaks is named, and no other. Method: the fields of a message as they are written and as they are read.
func TestMisreads(t *testing.T) {
	for _, c := range [][3]string{
		{"optional int32 a = 1;", "optional bool renamed = 1; optional string b = 2;", ""},
		{"optional string a = 1; optional bytes b = 2;", "repeated bytes a = 1;", ""},
		{"enum E { A = 0; } optional E a = 1;", "optional uint64 a = 1;", ""},
		{"map<string, int32> a = 1;", "map<string, int64> b = 1;", ""},
		{"optional int32 a = 1;", "oneof o { int32 a = 1; int32 b = 2; }", ""},
		{"optional int32 a = 1;", "optional sint32 a = 1;", "M.a: field 1 was written as int32, which cannot be read as sint32"},
		{"optional fixed32 a = 1;", "optional float a = 1;", "M.a"},
		{"map<string, int32> a = 1;", "map<string, string> a = 1;", "M.AEntry.value"},
		{"repeated int32 a = 1 [packed = true];", "optional int32 a = 1;", "packed"},
		{"message N {}", "", "M.N: the reader has no such message"},
		{"oneof o { int32 a = 1; int32 b = 2; }", "oneof o { int32 a = 1; }", "M.b: the reader's oneof o has no field 2"},
		{"oneof o { int32 a = 1; int32 b = 2; }", "oneof o { int32 a = 1; } optional int32 b = 2;", "taken out"},
		{"optional int32 a = 1; optional int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }", "M.o: a and b"},
		{"", "required int32 a = 1;", "M.a: field 1 is required"},
		{"required int32 a = 1;", "", "M.a: the reader has no field 1"},
	} {
		got := parse(t, "message M { optional M self = 9; "+c[1]+" }").Misreads(parse(t, "message M { optional M self = 9; "+c[0]+" }"))
		if (got == nil) != (c[2] == "") || !strings.Contains(strings.Join(got, ";"), c[2]) {
			t.Errorf("%q read as %q: %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

// Goal: a change in a reference counts, and an import is never a file. Method: two versions of one; a file that exists.
func TestReferences(t *testing.T) {
	const text = `syntax = "proto3"; import "doc.go"; message M { N n = 1; }`
	n := func(kind string) schema.Source {
		return schema.Source{Name: "doc.go", Text: `syntax = "proto3"; message N { ` + kind + ` a = 1; }`}
	}
	if got := parse(t, text, n("string")).Misreads(parse(t, text, n("int32"))); len(got) != 1 || !strings.HasPrefix(got[0], "N.a") {
		t.Error(got)
	}
	if _, err := (Language{}).Parse(text, nil); err == nil || !strings.Contains(err.Error(), "no reference is called") {
		t.Error(err)
	}
	_, err := Language{}.Parse("option (a) = "+strings.Repeat("{a:", 100_000), nil)
	if err == nil || !strings.Contains(err.Error(), "levels") {
		t.Error(err)
	}
}

var files = []string{
	"\ufeffsyntax = 'proto3';\r\npackage shop.v1; // {\r\n" + `import "google/protobuf/timestamp.proto"; import public "confluent/meta.proto";
	import "google/type/date.proto"; option java_package = "a\"b"; option optimize_for = SPEED;
	message Order {
		option deprecated = true;
		string id = 1 [json_name = "ID", (confluent.field_meta) = { doc: "ü\n" params: [{key: "b" value: "1"}] tags: ["x"] }];
		optional int64 total_cents = 2; repeated Line lines = 3;
		oneof when { google.protobuf.Timestamp at = 4; google.type.Date day = 5; }
		reserved 6, 8 to max; reserved "old";
		map<string, Line> by_name = 7;
		message Line { State state = 1; }
	}
	enum State { option allow_alias = true; NEW = 0; FRESH = 0 [deprecated = true]; GONE = -1; reserved 5 to 7; }
	service Shop { rpc Watch(Order) returns (stream Order) { option deprecated = true; } }`,
	`message M { required bytes b = 1 [default = "\xff"]; optional double d = 2 [default = -inf]; optional E e = 3 [default = B];
		repeated int32 n = 4 [packed = true]; extensions 100 to 199; enum E { A = 1; B = 2; } }
	extend M { optional string more = 100; }`,
}

// Goal: a descriptor is stored as a text that says the same. Method: text → descriptor → text → descriptor.
func TestSerialized(t *testing.T) {
	for _, text := range files {
		sent, err := parse(t, text).Serialized()
		if err != nil {
			t.Fatal(err)
		}
		stored := parse(t, sent).Text()
		again, err := parse(t, stored).Serialized()
		if err != nil || parse(t, again).Text() != stored || !strings.Contains(stored, "message ") {
			t.Errorf("%v\n%s", err, stored)
		}
		if a, b := serialized(sent), serialized(again); !proto.Equal(a, b) {
			t.Errorf("%v\nbecomes\n%v\nby\n%s", a, b, stored)
		}
	}
}

// Goal: a descriptor without names for JSON, as Python sends it, is the same schema. Method: they are taken out of one.
func TestNoJSONNames(t *testing.T) {
	sent, _ := parse(t, `syntax = "proto3"; message M { int32 a_b = 1; int32 c = 2; }`).Serialized()
	file := serialized(sent)
	for _, field := range file.MessageType[0].Field {
		field.JsonName = nil
	}
	b, _ := proto.Marshal(file)
	if got, want := parse(t, base64.StdEncoding.EncodeToString(b)).Text(), parse(t, sent).Text(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// Goal: a descriptor that is not whole is rejected. Method: an extension that extends nothing.
func TestDescriptorNotWhole(t *testing.T) {
	sent, _ := parse(t, files[1]).Serialized()
	file := serialized(sent)
	file.Extension[0].Extendee = nil
	b, _ := proto.Marshal(file)
	if _, err := (Language{}).Parse(base64.StdEncoding.EncodeToString(b), nil); err == nil || !strings.Contains(err.Error(), "send the text") {
		t.Errorf("got %v", err)
	}
}

// Goal: comments and blanks make no other schema; a name does. Method: three texts.
func TestIdentity(t *testing.T) {
	identity := Language{}.Identity
	if a := identity("message M{optional int32 a=1;}"); a != identity("// m\r\nmessage M {\r\n optional int32 a = 1;\r\n}") ||
		a == identity("message M{optional int32 b=1;}") {
		t.Error("identities")
	}
}

// FuzzParse. Goal: any text is rejected or stored as one that is read again. Method: it is.
func FuzzParse(f *testing.F) {
	for _, text := range files {
		sent, _ := parse(f, text).Serialized()
		f.Add(text)
		f.Add(sent)
	}
	f.Fuzz(func(t *testing.T, text string) {
		Language{}.Identity(text)
		if s, err := (Language{}).Parse(text, nil); err == nil {
			if got := parse(t, s.Text()).Misreads(s); got != nil {
				t.Errorf("it does not read itself: %s", got)
			}
		}
	})
}
