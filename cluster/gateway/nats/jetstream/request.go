package jetstream

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

const headerRequiredLevel = "Nats-Required-Api-Level"

// request is one call of the API. It owns its bytes, and is served on a goroutine of its own, which may block.
type request struct {
	s       *Service
	session *session
	who     caller.Who
	inbox   []byte // empty: nobody wants the answer
	body    []byte
	tooNew  bool // it asks for a level of the API that is not served

	kind string // names the type of the answer, such as "stream_create"; who serves the request sets it first
}

// page says which part of a list an answer holds. Answers embed it.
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

// success is the answer of what has nothing to tell.
type success struct {
	Success bool `json:"success"`
}

// empty reports whether the request has no body worth the name.
func (r *request) empty() bool {
	body := bytes.TrimSpace(r.body)
	return len(body) == 0 || body[0] == '{' && string(bytes.TrimSpace(body[1:])) == "}"
}

// decode reads the body into v, which an empty one leaves as it is. Error: errInvalidJSON.
func (r *request) decode(v any) error {
	if r.empty() {
		return nil
	}
	if err := json.Unmarshal(r.body, v); err != nil {
		return errInvalidJSON.saying("invalid JSON: %v", err)
	}
	return nil
}

// answer is fail where there is an error, else reply.
func (r *request) answer(v any, err error) {
	if err != nil {
		r.fail(err)
		return
	}
	r.reply(v)
}

// reply answers with v, which is a JSON object, and adds the type.
func (r *request) reply(v any) {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // subjects end in '>'
	if err := encoder.Encode(v); err != nil {
		r.fail(errGeneral.saying("the answer cannot be written as JSON: %v", err))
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

// fail answers with an error: an *apiError as it is, another one as errorOf translates it.
func (r *request) fail(err error) {
	r.s.refused.Add(1)
	r.reply(struct {
		Error *apiError `json:"error"`
	}{errorOf(err, errGeneral)})
}

// send gives messages to who has asked.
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

// status answers with a status instead of JSON.
func (r *request) status(code int, text string) {
	r.send(nats.Message{Header: nats.AppendStatus(nil, code, text)})
}

// levelServed reports whether the value of Nats-Required-Api-Level is one that the service meets.
func levelServed(value string) bool {
	level, err := strconv.Atoi(value)
	return value == "" || err == nil && level <= APILevel
}
