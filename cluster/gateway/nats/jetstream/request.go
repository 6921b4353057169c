package jetstream

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
)

const headerRequiredLevel = "Nats-Required-Api-Level"

// request is one call of the API. It owns its bytes, and is served on its own goroutine, which may block.
type request struct {
	s       *Service
	session *session
	who     caller.Who
	inbox   []byte // empty: no response is wanted
	body    []byte
	tooNew  bool // it requires an unsupported API level

	kind string // the type of the response, such as "stream_create"; the handler sets it first

	followers []stream.Follower // of its stream, after askForFollowers
}

// page says which part of a list a response holds. Responses embed it.
type page struct {
	Total  int `json:"total"`
	Offset int `json:"offset"`
	Limit  int `json:"limit"`
}

// The longest pages, as in JetStream.
const (
	namesPerPage = 1024
	infosPerPage = 256
)

// success is a response without data.
type success struct {
	Success bool `json:"success"`
}

// empty reports whether the request's body is effectively empty.
func (r *request) empty() bool {
	body := bytes.TrimSpace(r.body)
	return len(body) == 0 || body[0] == '{' && string(bytes.TrimSpace(body[1:])) == "}"
}

// decode parses the body into v; an empty body leaves v unchanged. Error: errInvalidJSON.
func (r *request) decode(v any) error {
	if r.empty() {
		return nil
	}
	if err := json.Unmarshal(r.body, v); err != nil {
		return errInvalidJSON.withText("invalid JSON: %v", err)
	}
	return nil
}

// answer calls fail if there is an error, and reply otherwise.
func (r *request) answer(v any, err error) {
	if err != nil {
		r.fail(err)
		return
	}
	r.reply(v)
}

// reply responds with v, which is a JSON object, and adds the type.
func (r *request) reply(v any) {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // subjects end in '>'
	if err := encoder.Encode(v); err != nil {
		r.fail(errGeneral.withText("the response cannot be written as JSON: %v", err))
		return
	}
	payload := bytes.TrimSpace(body.Bytes())
	if r.kind != "" {
		head := `{"type":"io.nats.jetstream.api.v1.` + r.kind + `_response"`
		if len(payload) > len("{}") {
			head += ","
		}
		payload = append([]byte(head), payload[1:]...)
	}
	r.send(nats.Message{Payload: payload})
}

// fail responds with an error: an *apiError as it is, another one as errorOf translates it.
func (r *request) fail(err error) {
	r.s.refused.Add(1)
	r.reply(struct {
		Error *apiError `json:"error"`
	}{errorOf(err, errGeneral)})
}

// send sends messages to the requester.
func (r *request) send(messages ...nats.Message) {
	if len(r.inbox) == 0 {
		return
	}
	out := make([]router.Outgoing, len(messages))
	for i, m := range messages {
		out[i] = router.Outgoing{To: r.inbox, Message: m}
	}
	r.session.client.Send(out)
}

// status responds with a status instead of JSON.
func (r *request) status(code int, text string) {
	r.send(nats.Message{Header: nats.AppendStatus(nil, code, text)})
}

// levelServed reports whether the value of Nats-Required-Api-Level is one that the service meets.
func levelServed(value string) bool {
	level, err := strconv.Atoi(value)
	return value == "" || err == nil && level <= APILevel
}
