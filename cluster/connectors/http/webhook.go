package http

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	nethttp "net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// The limits of one request, whose records are all in memory at once.
const (
	maxUnpackedBytes = 32 << 20
	maxPosted        = 100_000
)

// Webhook returns the plugin webhook, which converts HTTP requests to records.
func Webhook() connect.Plugin {
	return connect.Plugin{
		Name: "webhook", Doc: "Receives the requests that are posted to /connectors/NAME/webhook.", KeyConverter: "string",
		Keys: append(documentKeys(), []connect.Key{
			{Name: "secret", Type: connect.Secret, Required: true, Doc: "the secret that a sender needs; there is no other authentication"},
			{Name: "auth", Default: "bearer", Choices: []string{"bearer", "hmac"},
				Doc: "a request has the secret itself, or the HMAC-SHA256 of its body"},
			{Name: "auth.header", Doc: "the header with the secret or HMAC; by default Authorization for bearer and X-Hub-Signature-256 for hmac"},
			{Name: "format", Default: "auto", Choices: []string{"auto", "json", "lines", "form", "text", "bytes"},
				Doc: "the format of a body; auto uses its Content-Type"},
			{Name: "copy.headers", Type: connect.List, Doc: "headers of the request to copy to its records"},
		}...),
		Validate: validateWebhook, Writes: writesTopic, Receive: receive,
	}
}

func authHeader(c connect.Config) string {
	return cmp.Or(strings.TrimSpace(c["auth.header"]), map[string]string{"bearer": "Authorization", "hmac": "X-Hub-Signature-256"}[c["auth"]])
}

func validateWebhook(c connect.Config) []connect.Problem {
	problems := pointerProblems(c, "records.pointer", "key.pointer")
	if strings.TrimSpace(c["secret"]) == "" {
		problems = append(problems, connect.Problem{Key: "secret", Message: "has nothing but spaces"})
	}
	if !web.IsHeaderName(authHeader(c)) {
		problems = append(problems, connect.Problem{Key: "auth.header", Message: "is not a valid name of a header, such as X-Gitlab-Token"})
	}
	for _, name := range c.List("copy.headers") {
		if !web.IsHeaderName(name) || strings.EqualFold(name, authHeader(c)) || strings.EqualFold(name, "Authorization") {
			return append(problems, connect.Problem{Key: "copy.headers", Message: "takes names of headers, but none that has a secret"})
		}
	}
	return problems
}

func receive(t connect.Task, r connect.Request) ([]connect.Record, error) {
	c, header := t.Config, nethttp.Header(r.Headers)
	if !authenticate(c, header.Get(authHeader(c)), r.Body) {
		return nil, connect.ErrNotLetIn
	}
	body, err := unpacked(r.Body, header.Get("Content-Encoding"))
	var all []document
	if err == nil {
		all, err = posted(c, body, header.Get("Content-Type"))
	}
	if err == nil && len(all) > maxPosted {
		err = fmt.Errorf("it has more than %d records", maxPosted)
	}
	if err != nil {
		return nil, fmt.Errorf("the body is rejected: %w", err)
	}
	var copied []record.Header
	for _, name := range c.List("copy.headers") {
		for _, v := range header.Values(name) {
			copied = append(copied, record.Header{Key: name, Value: []byte(v)})
		}
	}
	records := make([]connect.Record, len(all))
	for i, d := range all {
		if d.bad != nil { // the sender can be told directly
			return nil, fmt.Errorf("the body is rejected: %w", d.bad)
		}
		records[i] = d.record(c)
		records[i].Headers = slices.Clip(copied)
	}
	return records, nil
}

// authenticate authenticates a request. It compares in constant time.
func authenticate(c connect.Config, shown string, body []byte) bool {
	secret := strings.TrimSpace(c["secret"]) // a secret from a file ends in a newline
	if secret == "" {
		return false
	}
	if c["auth"] == "bearer" {
		if scheme, token, ok := strings.Cut(shown, " "); ok && strings.EqualFold(scheme, "Bearer") {
			shown = strings.TrimSpace(token)
		}
		got, want := sha256.Sum256([]byte(shown)), sha256.Sum256([]byte(secret)) // hashing gives both the same length
		return hmac.Equal(got[:], want[:])
	}
	mac := hmac.New(sha256.New, []byte(secret))
	_, _ = mac.Write(body) // a hash's Write never fails
	shown = strings.TrimPrefix(shown, "sha256=")
	got, err := hex.DecodeString(shown)
	if err != nil {
		got, err = base64.StdEncoding.DecodeString(shown)
	}
	return err == nil && hmac.Equal(got, mac.Sum(nil))
}

func unpacked(body []byte, encoding string) ([]byte, error) {
	switch strings.ToLower(encoding) {
	case "", "identity":
		return body, nil
	case "gzip":
	default:
		return nil, fmt.Errorf("its Content-Encoding is %.40q, and only gzip is known", encoding)
	}
	z, err := gzip.NewReader(bytes.NewReader(body))
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(z, maxUnpackedBytes+1))
	}
	if err == nil && len(body) > maxUnpackedBytes {
		err = fmt.Errorf("it has more than %d MiB when it is unpacked", maxUnpackedBytes>>20)
	}
	return body, err
}

// formatOf chooses the format by a body's Content-Type.
func formatOf(contentType string, body []byte) string {
	kind, _, _ := mime.ParseMediaType(contentType) // an invalid type counts as none
	start := bytes.TrimLeft(body, " \t\r\n\ufeff\xff\xfe\x00")
	likeJSON := len(start) > 0 && (start[0] == '{' || start[0] == '[')
	switch {
	case strings.Contains(kind, "ndjson") || strings.Contains(kind, "jsonl"):
		return "lines"
	// curl sends any data as a form by default.
	case strings.HasSuffix(kind, "json"), likeJSON && (kind == "" || kind == "application/x-www-form-urlencoded"):
		return "json"
	case kind == "application/x-www-form-urlencoded":
		return "form"
	case strings.HasPrefix(kind, "multipart/"):
		return "multipart"
	case kind == "" || strings.HasPrefix(kind, "text/") || strings.HasSuffix(kind, "xml"):
		return "text"
	}
	return "bytes"
}

func posted(c connect.Config, body []byte, contentType string) (_ []document, err error) {
	format := c["format"]
	if format == "auto" {
		format = formatOf(contentType, body)
	}
	switch {
	case len(body) == 0:
		return nil, nil
	case format == "multipart":
		return nil, errors.New("multipart is not read: send JSON or a plain form")
	case format == "bytes":
		return []document{{tree: bytes.Clone(body)}}, nil
	}
	if body, err = inUTF8(body, contentType); err != nil {
		return nil, err
	}
	switch {
	case !utf8.Valid(body):
		return nil, errors.New("it is not text in UTF-8, and its Content-Type names no other charset")
	case format == "text":
		return []document{{tree: string(body)}}, nil
	case format == "form":
		return form(string(body))
	case format == "lines":
		return documentLines(body)
	}
	tree, err := data.ParseJSON(body)
	if err == nil {
		return documentsIn(tree, c["records.pointer"])
	}
	// Many senders label JSON lines as application/json.
	first, _, _ := bytes.Cut(bytes.TrimSpace(body), []byte("\n"))
	if _, notALine := data.ParseJSON(first); notALine == nil && c["format"] == "auto" && c["records.pointer"] == "" {
		return documentLines(body)
	}
	return nil, fmt.Errorf("it is not JSON: %w", err)
}

// form converts a form to one object. A repeated field becomes an array.
func form(body string) ([]document, error) {
	fields, err := url.ParseQuery(strings.TrimRight(body, "\r\n"))
	if err != nil {
		return nil, errors.New("it is no form: name its type in Content-Type")
	}
	object, valid := data.Object{}, true
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		values := make([]any, len(fields[name]))
		for i, v := range fields[name] {
			values[i], valid = v, valid && utf8.ValidString(v) && utf8.ValidString(name)
		}
		if object = append(object, data.Member{Name: name, Value: values}); len(values) == 1 {
			object[len(object)-1].Value = values[0]
		}
	}
	if !valid {
		return nil, errors.New("a field of the form is not in UTF-8")
	}
	return []document{{tree: object}}, nil
}
