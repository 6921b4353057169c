//go:build node || integration

package security

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/proto/access"
)

// natsCall is one request to JetStream, in which @ stands for the stream. It has two messages and the consumer "c".
type natsCall struct {
	subject, body string
	topic, group  access.Operation // the ACLs that it takes; 0: none
	allowed       string           // part of the response with them
	denied        string           // part of the response without
}

const (
	natsDenied   = `"code":403`
	natsConsumer = `{"stream_name":"@","config":{"durable_name":"%s","ack_policy":"explicit"}}`
)

// natsCalls is in an order in which each can be allowed after those before it.
var natsCalls = []natsCall{
	{"$JS.API.INFO", "", access.Describe, 0, `"streams":1`, `"storage":0,`},
	{"$JS.API.STREAM.NAMES", "", access.Describe, 0, `["@"]`, `"total":0`},
	{"$JS.API.STREAM.LIST", "", access.Describe, 0, `"messages":2`, `"total":0`},
	{"$JS.API.STREAM.INFO.@", "", access.Describe, 0, `"messages":2`, natsDenied},
	{"$JS.API.STREAM.MSG.GET.@", `{"seq":1}`, access.Read, 0, `"seq":1`, natsDenied},
	{"$JS.API.DIRECT.GET.@", `{"seq":1}`, access.Read, 0, "one", "403 permissions violation"},
	{"$JS.API.DIRECT.GET.@.@.x", "", access.Read, 0, "two", "403 permissions violation"},
	{"$JS.API.STREAM.SNAPSHOT.@", `{"deliver_subject":"_INBOX.b","no_consumers":true}`, access.Read, 0, `"messages":2`, natsDenied},
	{"$JS.API.CONSUMER.NAMES.@", "", access.Describe, access.Describe, `["c"]`, natsDenied},
	{"$JS.API.CONSUMER.LIST.@", "", access.Describe, access.Describe, `"name":"c"`, natsDenied},
	{"$JS.API.CONSUMER.INFO.@.c", "", access.Describe, access.Describe, `"name":"c"`, natsDenied},
	{"$JS.API.CONSUMER.MSG.NEXT.@.c", "1", access.Read, access.Read, "one", "403 permissions violation"},
	{"$JS.ACK.@.c.1.1.1.1.1", "+ACK", access.Read, access.Read, "", "503"},
	{"$JS.ACK.@.c.1.1.1.1.1", "+NXT", access.Read, access.Read, "two", "503"},
	{"$JS.API.CONSUMER.CREATE.@.c2", fmt.Sprintf(natsConsumer, "c2"), access.Read, access.Read, `"name":"c2"`, natsDenied},
	{"$JS.API.CONSUMER.DURABLE.CREATE.@.c3", fmt.Sprintf(natsConsumer, "c3"), access.Read, access.Read, `"name":"c3"`, natsDenied},
	{"$JS.API.CONSUMER.RESET.@.c", `{"seq":2}`, access.Read, access.Read, `"reset_seq":2`, natsDenied},
	{"$JS.API.CONSUMER.PAUSE.@.c", `{"pause_until":"2200-01-01T00:00:00Z"}`, access.Read, access.Read, `"paused":true`, natsDenied},
	{"$JS.API.CONSUMER.UNPIN.@.c", `{"group":"g"}`, access.Read, access.Read, "10160", natsDenied},
	// A step-down needs Alter on the cluster too.
	{"$JS.API.STREAM.LEADER.STEPDOWN.@", "", access.Describe, 0, "alter cluster", natsDenied},
	{"$JS.API.CONSUMER.LEADER.STEPDOWN.@.c", "", access.Describe, access.Describe, "alter cluster", natsDenied},
	{"$JS.API.CONSUMER.DELETE.@.c", "", access.Read, access.Delete, `"success":true`, natsDenied},
	{"@.x", "three", access.Write, 0, `"seq":3`, "503"},
	{"$JS.API.STREAM.UPDATE.@", `{"name":"@","subjects":["@.>"],"max_msgs":9}`, access.AlterConfigs, 0, `"max_msgs":9`, natsDenied},
	{"$JS.API.STREAM.MSG.DELETE.@", `{"seq":1,"no_erase":true}`, access.Delete, 0, `"success":true`, natsDenied},
	{"$JS.API.STREAM.PURGE.@", "", access.Delete, 0, `"purged":2`, natsDenied},
	{"$JS.API.STREAM.DELETE.@", "", access.Delete, 0, `"success":true`, natsDenied},
	// A restore needs Write too.
	{"$JS.API.STREAM.RESTORE.@", `{"config":{"name":"@","subjects":["new"]}}`, access.Create, 0, "write", natsDenied},
	{"$JS.API.STREAM.CREATE.@", `{"name":"@","subjects":["new"]}`, access.Create, 0, `"did_create":true`, natsDenied},
}

func (c natsCall) send(u *natsUser, stream string) string {
	u.t.Helper()
	answer := u.ask(strings.ReplaceAll(c.subject, "@", stream), strings.ReplaceAll(c.body, "@", stream))
	return strings.ReplaceAll(answer, stream, "@")
}

// stateOf is all that the admin sees of a stream and its consumers.
func stateOf(admin *natsUser, stream string) string {
	admin.t.Helper()
	all := admin.ask("$JS.API.STREAM.NAMES", "") + admin.ask("$JS.API.STREAM.INFO."+stream, "") +
		admin.ask("$JS.API.CONSUMER.LIST."+stream, "")
	return regexp.MustCompile(`"(ts|pause_remaining)":[^,}]*`).ReplaceAllString(all, "")
}

// Goal: each request of JetStream is served with the ACLs that it takes; without them it changes nothing, and an unauthorized
// client gets the same response whether its stream is there or not. Method: a table, whose every row an unauthorized client
// sends, then a user who may know of the stream and no more, then one with the row's ACLs. That the state does change in the end
// is the negative control.
func TestNATSEveryRequest(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, stranger, onlooker := w.natsAdmin(t), w.natsAs(t, "stranger"), w.natsAs(t, "onlooker")
	_, err := admin.makeStream("orders", "one", "two").CreateConsumer(within(t), js.ConsumerConfig{Durable: "c"})
	check(t, err)
	admin.makeStream("others")
	w.allow(t, "onlooker", access.Topic, "orders", access.Describe)
	before := stateOf(admin, "orders")
	for _, c := range natsCalls {
		there, missing := c.send(stranger, "orders"), c.send(stranger, "absent")
		hinted := !strings.Contains(there, "permissions violation") || strings.Contains(there, "millstream acl")
		if there != missing || !strings.Contains(there, c.denied) || !hinted {
			t.Errorf("%s, a stranger:\n%s\n%s", c.subject, there, missing)
		}
		if c.topic != 0 && c.topic != access.Describe && c.topic != access.Create {
			if got := c.send(onlooker, "orders"); !strings.Contains(got, "403") && got != "503" {
				t.Errorf("%s, with Describe alone: %s", c.subject, got)
			}
		}
	}
	if after := stateOf(admin, "orders"); after != before {
		t.Errorf("what was denied has changed\n%s\nto\n%s", before, after)
	}
	users := map[string]*natsUser{}
	for _, c := range natsCalls {
		name := fmt.Sprintf("user-%d-%d", c.topic, c.group)
		if users[name] == nil {
			users[name] = w.natsAs(t, name)
			w.allowCall(t, name, c)
		}
		if got := c.send(users[name], "orders"); !strings.Contains(got, c.allowed) || c.allowed == "" && got != "" {
			t.Errorf("%s, allowed: %s", c.subject, got)
		}
	}
	if stateOf(admin, "orders") == before {
		t.Error("what was allowed has changed nothing")
	}
}

func (w *world) allowCall(t *testing.T, user string, c natsCall) {
	switch c.topic {
	case 0:
	case access.AlterConfigs:
		w.allow(t, user, access.Topic, "orders", c.topic, access.Describe)
	case access.Create:
		w.allow(t, user, access.Topic, "orders", c.topic)
		w.allow(t, user, access.Subject, "new", access.Read)
	default:
		w.allow(t, user, access.Topic, "orders", c.topic)
	}
	if c.group != 0 {
		w.allow(t, user, access.Group, "c…", c.group)
	}
}

// servedRequests finds in the service's source what follows $JS.API. in the subjects that it serves.
func servedRequests(t *testing.T) (all []string) {
	const dir = "../../cluster/gateway/nats/jetstream/"
	for file, patterns := range map[string]map[string]string{
		"api.go":          {`\{"([A-Z.]+)", "`: "", `CutPrefix\(subject, "([A-Z.]+)"`: ""},
		"session.go":      {`"\$JS\.API\.([A-Z.]+)"`: ""},
		"consumer_api.go": {`(?:case|,|verb ==) "([A-Z]+)"`: "CONSUMER."},
	} {
		source, err := os.ReadFile(dir + file)
		check(t, err)
		for pattern, prefix := range patterns {
			for _, found := range regexp.MustCompile(pattern).FindAllSubmatch(source, -1) {
				all = append(all, prefix+string(found[1]))
			}
		}
	}
	return all
}

// Goal: a request that the service learns to serve gets a row in natsCalls. Method: the subjects in its source, and one invented.
func TestNATSRequestsHaveRows(t *testing.T) {
	served := servedRequests(t)
	without := slices.DeleteFunc(append(slices.Clone(served), "STREAM.INVENTED."), func(request string) bool {
		return slices.ContainsFunc(natsCalls, func(c natsCall) bool { return strings.HasPrefix(c.subject, "$JS.API."+request) })
	})
	if len(served) < 21 || !slices.Equal(without, []string{"STREAM.INVENTED."}) {
		text, _ := json.Marshal(served)
		t.Errorf("without a row: %q; served: %s", without, text)
	}
}
