package http

import (
	"bytes"
	"compress/gzip"
	"errors"
	"math/rand/v2"
	nethttp "net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

func hook(t *testing.T, c connect.Config) connect.Task {
	c["topic"], c["secret"] = "t", "Jefe\n"
	return connecttest.Task(t, Webhook(), c)
}

func post(task connect.Task, body string, header ...string) ([]connect.Record, error) {
	h := nethttp.Header{"Authorization": {"Bearer Jefe"}}
	for i := 0; i < len(header); i += 2 {
		h.Set(header[i], header[i+1])
	}
	return receive(task, connect.Request{Headers: h, Body: []byte(body)})
}

// Goal: only who has the secret is let in. Method: right and wrong headers; the signature is test case 2 of RFC 4231.
func TestWebhookSecret(t *testing.T) {
	const body, signature = "what do ya want for nothing?", "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"
	for _, tt := range []struct {
		auth, header, shown string
		in                  bool
	}{
		{"bearer", "", "bearer Jefe", true}, {"bearer", "X-Token", "Jefe", true}, {"bearer", "", "Bearer Jef", false},
		{"bearer", "", "", false}, {"bearer", "X-Token", "", false}, {"bearer", "", "Bearer ", false},
		{"hmac", "", "sha256=" + signature, true}, {"hmac", "X-Mac", "W9zBRr9gdU5qBCQmCJV1x1oAPwidJzmDnexYuWTsOEM=", true},
		{"hmac", "", signature[:62], false}, {"hmac", "", "0" + signature[1:], false}, {"hmac", "", "Jefe", false}, {"hmac", "", "", false},
	} {
		task := hook(t, connect.Config{"auth": tt.auth, "auth.header": tt.header})
		if records, err := post(task, body, authHeader(task.Config), tt.shown); tt.in != (len(records) == 1) ||
			tt.in == errors.Is(err, connect.ErrNotLetIn) {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

// Goal: a body is read by its type, and one that cannot be is rejected whole, with the reason. Method: a table.
func TestWebhookBodies(t *testing.T) {
	const json, form = "application/json", "application/x-www-form-urlencoded"
	task := hook(t, connect.Config{"key.pointer": "/id"})
	for _, tt := range [][3]string{
		{json, `{"id":1}`, `1={"id":1}`}, {"application/cloudevents+json", `[{"id":"a"},2]`, `a={"id":"a"} 2`}, {json, "", ""},
		{json, "{}\r\n{}\r\n", "{} {}"}, {"application/x-ndjson", "[1]\n2", "[1] 2"}, {form, ` {"id":1}`, `1={"id":1}`},
		{form, "id=a+b&x=1&x=%C3%A9\n", `a b={"id":"a b","x":["1","é"]}`}, {"text/plain", "[a]\nb", `"[a]\nb"`}, {"", "a", `"a"`},
		{json, "\xff\xfe[\x001\x00]\x00", "1"}, {"text/plain; charset=iso-8859-1", "\xe9", `"é"`}, {"image/png", "\xff", `"/w=="`},
		{"text/plain", "\xff\xfe\x00\x00a\x00\x00\x00", `"a"`},
		{json, `{"id":`, "!is not JSON"}, {json, "{}\n{", "!line 2 is not JSON"}, {json, "\"\xe9\"", "!not text in UTF-8"},
		{form, "a=%E9", "!not in UTF-8"}, {form, "100%", "!is no form"}, {"multipart/form-data; boundary=x", "--x", "!multipart"},
		{json, "[" + strings.Repeat("0,", maxPosted) + "0]", "!more than 100000 records"}, {json, strings.Repeat("[", 1<<20), "!is not JSON"},
	} {
		records, err := post(task, tt[1], "Content-Type", tt[0])
		why, refused := strings.CutPrefix(tt[2], "!")
		if refused != (err != nil) || refused && !strings.Contains(err.Error(), why) || !refused && shown(records) != tt[2] {
			t.Errorf("%s %.40q: %.80s, %v; want %s", tt[0], tt[1], shown(records), err, tt[2])
		}
	}
}

// Goal: a packed body is read within a bound, and the records have the headers that are named. Method: a small one and a bomb.
func TestWebhookPacked(t *testing.T) {
	task := hook(t, connect.Config{"records.pointer": "/a~1b/0", "copy.headers": "x-event"})
	for _, spaces := range []int{0, maxUnpackedBytes} {
		var packed bytes.Buffer
		z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
		if _, err := z.Write([]byte(`{"a/b":[[1,2]]}` + strings.Repeat(" ", spaces))); err != nil || z.Close() != nil {
			t.Fatal(err)
		}
		records, err := post(task, packed.String(), "Content-Encoding", "gzip", "X-Event", "push")
		if (spaces > 0) != (err != nil) || err == nil && (shown(records) != "1 2" || string(records[1].Headers[0].Value) != "push") {
			t.Errorf("%d spaces: %v, %v", spaces, records, err)
		}
	}
}

// Goal: any body gives records or an error, and never a record that is bad. Method: random bodies from a seed, in each format.
func TestWebhookTakesAnything(t *testing.T) {
	random, parts := rand.New(rand.NewPCG(5, 6)), []string{"{", "}", "[", "]", `"id"`, ":", ",", "1", "\n", "=", "&", "%", "\xff\xfe", "\x00"}
	for _, format := range []string{"auto", "json", "lines", "form", "text", "bytes"} {
		task := hook(t, connect.Config{"format": format, "key.pointer": "/id/0"})
		for range 2000 {
			body := ""
			for range random.IntN(8) {
				body += parts[random.IntN(len(parts))]
			}
			if records, err := post(task, body); err != nil && records != nil || strings.Contains(shown(records), "bad") {
				t.Fatalf("%s %q: %v, %v", format, body, records, err)
			}
		}
	}
}
