package actorapi

import (
	"net/http"
	"strconv"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/call"
)

func (r request) describe() error {
	if !r.Memory().Take(r.Context().Done(), calls.PageBytes) {
		return r.Context().Err()
	}
	d, err := r.actors.DescribeActor(r.Context(), r.address(), r.Flag("brief"))
	if err != nil {
		return err
	}
	if r.Flag("base64") && d.State != nil {
		d.State, d.Base64 = nil, d.State
	}
	bytes := len(d.ID) + len(d.State) + len(d.Base64)
	for _, m := range append(d.WaitingMessages, d.RecentMessages...) {
		bytes += len(m.Text) + len(m.Base64)
	}
	r.Count(router.Fetch, bytes)
	return r.JSON(http.StatusOK, d)
}

func (r request) listBlocked() error {
	scan, err := r.scan()
	if err != nil {
		return err
	}
	page, err := r.actors.ListBlockedActors(r.Context(), scan)
	if err != nil {
		return err
	}
	for _, a := range page.Actors {
		r.Count(router.Fetch, len(a.ID)+len(a.Error))
	}
	return r.JSON(http.StatusOK, page)
}

// control returns the handler of a command. A route without an id is for all blocked actors.
func control(verb string) func(request) error {
	return func(r request) error {
		message, err := r.message()
		if err != nil {
			return err
		}
		query := r.URL.Query()
		c := call.Command{
			To: message.To, Verb: verb, All: r.PathValue("id") == "", RequestID: message.RequestID, IfStateVersion: query.Get("if_state_version"),
			AsOf: query.Get("as_of"),
		}
		if verb == "edit" {
			c.State = message.Message
		} else if body := string(message.Message); body != "" && body != "{}" { // a condition there would be ignored
			return fault.New(fault.InvalidRequest, "%s takes no body", verb).WithHint("put a condition into the query")
		}
		if query.Has("if_offset") {
			offset, err := strconv.ParseInt(query.Get("if_offset"), 10, 64)
			if err != nil {
				return fault.New(fault.InvalidRequest, "if_offset=%.40q is not a number", query.Get("if_offset"))
			}
			c.IfOffset = &offset
		}
		outcome, err := r.actors.ControlActors(r.Context(), c)
		if err != nil {
			return err
		}
		return r.JSON(http.StatusOK, outcome)
	}
}

func (r request) resend() error {
	if r.bodyErr != nil {
		return r.bodyErr
	}
	selected := call.Resend{App: r.PathValue("app")}
	if len(r.body) > 0 {
		if err := router.Unmarshal(r.body, &selected, true); err != nil {
			return fault.New(fault.InvalidRequest, "the body cannot be read: %v", err).WithHint(`send one like {"type": "account"}`)
		}
	}
	r.ReleaseAll()
	resent, err := r.actors.ResendDeadLetters(r.Context(), selected)
	if err != nil {
		return err
	}
	return r.JSON(http.StatusOK, resent)
}
