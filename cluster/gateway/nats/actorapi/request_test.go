package actorapi

import (
	"net/url"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: a subject that could mean more than one actor is rejected. Method: a table.
func TestInvalidSubjects(t *testing.T) {
	for _, rest := range []string{"", "CALL.a.b", "call.a.b.c", "CALL.a.b.*", "SEND.a.b.c.>", "STATE.a.b.c..d", "CALL.a.b.5%", "TYPES.a.b"} {
		if _, to, err := parseSubject(prefix + rest); fault.CodeOf(err) != fault.InvalidRequest {
			t.Errorf("%q: %#v, %v", rest, to, err)
		}
	}
}

// Goal: every name has a subject, and no message yields a request id that could break a header. Method: fuzzing, with the text as
// a subject and as names.
func FuzzRequest(f *testing.F) {
	f.Add("CALL.a.b.c.d", []byte("NATS/1.0\r\nNats-Msg-Id: 7\r\nMillstream-Timeout: 1s\r\n\r\n"))
	f.Add("* é/%.>", []byte{})
	f.Fuzz(func(t *testing.T, text string, header []byte) {
		r, _ := parseRequest(&nats.Message{Subject: []byte(prefix + text), Header: header})
		if err := call.CheckRequestID(r.RequestID); err != nil {
			t.Fatal(err)
		}
		token := "." + strings.ReplaceAll(url.PathEscape(text), ".", "%2E")
		_, to, err := parseSubject(prefix + verbCall + token + token + token)
		if text != "" && (err != nil || to != call.Address{App: text, Type: text, ID: text}) {
			t.Fatalf("%#v, %v", to, err)
		}
	})
}
