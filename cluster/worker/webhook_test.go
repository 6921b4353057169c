//go:build node || integration

package worker_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a webhook shows the warnings of its transforms, although it builds their chain anew. Method: requests some seconds apart.
func TestWebhookWarnsOfTransforms(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		post := func(body string) {
			<-time.After(10 * time.Second) // the clock is fake
			w.ok(failed(w.api().Receive(w.ctx, "h", connect.Request{Query: map[string][]string{"password": {"sesame"}}, Body: []byte(body)})))
		}
		warns := func(texts ...string) {
			t.Helper()
			s := w.status("h")
			w.equal(s.Degraded.Warnings, fmt.Sprint(len(texts)))
			w.has(w.json(s, nil), texts...)
		}
		w.create("h", "class=hook topic=t password=sesame transforms=m transforms.m.type=MaskPattern transforms.m.fields=card")
		warns()
		post(`{"crad":"4111111111111111"}`)
		warns("no record since the task started has had a field")
		post(`{"card":4111111111111111}`)
		post(`{}`)
		warns("masks only text")
		w.ok(w.patch("h", "transforms.m.fields", "other"))
		post(`{}`)
		warns("masks only text", "other")
		w.ok(w.patch("h", "optional.fields", "other"))
		warns("masks only text")
	})
}
