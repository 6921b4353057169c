//go:build node || integration

package worker_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema/languages"
)

var withLogins = cluster.Config{Security: cluster.Security{AdminPassword: "the admin's password"}}

// as is the world of a user who has logged in with a token.
func (w world) as(user string) world {
	w.who = caller.Who{Principal: &caller.Principal{Name: user, Host: "127.0.0.1", Door: "http"}}
	return w
}

// allow gives the user a permission on a topic, or with "" on the cluster.
func (w world) allow(op access.Operation, topic string) {
	w.t.Helper()
	r := access.Rule{
		Principal: access.UserPrefix + w.who.Principal.Name, Host: "*", Permission: access.Allow, Operation: op,
		Kind: access.Topic, Name: topic, Pattern: access.Literal,
	}
	if topic == "" {
		r.Kind, r.Name = access.Cluster, access.ClusterName
	}
	w.ok(w.m.Client().CreateRules(w.ctx, r))
}

func (w world) forbid(op access.Operation) {
	w.t.Helper()
	w.ok(failed(w.m.Client().DeleteRules(w.ctx, access.Filter{Principal: access.UserPrefix + w.who.Principal.Name, Operation: op})))
}

// Goal: a connector needs the permissions that it uses, pauses when its owner loses one, also across a restart, and resumes when
// the permission is back.
// Method: rules are given one by one, taken, and given again.
func TestRightsOfAConnector(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		ann := w.as("ann")
		const in = "class=numbers topic=n"
		ann.refused(ann.try("in", in), fault.ClusterDenied)
		ann.refused(failed(ann.api().Validate(w.ctx, ann.who, "numbers", settings(in))), fault.ClusterDenied)
		ann.refused(failed(ann.api().Preview(w.ctx, ann.who, "numbers", settings(in), 1)), fault.ClusterDenied)
		ann.allow(access.Create, "")
		ann.refused(ann.try("in", in), fault.TopicDenied)
		ann.allow(access.Write, "n")
		w.far.last.Store(1)
		ann.create("in", in)
		w.holds("n", "1")
		ann.refused(ann.try("out", "class=list topics=n"), fault.TopicDenied)
		ann.refused(failed(ann.api().Preview(w.ctx, ann.who, "list", settings("topics=n"), 1)), fault.TopicDenied)
		ann.equal(w.json(ann.api().Preview(w.ctx, ann.who, "list", settings("topics.regex=.*"), 1)), `{"records":[]}`)
		ann.create("out", "class=list topics.regex=[mn]")
		w.produce("m", "hidden")
		ann.allow(access.Read, "n")
		w.taken("1")

		ann.forbid(access.Write)
		ann.is("in", "PAUSED PAUSED")
		w.has(ann.status("in").Connector.Reason, "until its owner has the right again")
		w.far.last.Store(2)
		w.start()
		ann.is("in", "PAUSED PAUSED")
		w.holds("n", "1")
		ann.allow(access.Write, "n")
		w.taken("1 2")

		ann.ok(ann.put("in", settings(in+" transforms=r transforms.r.type=RegexRouter transforms.r.regex=n transforms.r.replacement=m")))
		w.far.last.Store(3)
		ann.is("in", "PAUSED PAUSED") // at the first use of that topic
		ann.allow(access.Write, "m")
		w.holds("m", "hidden 3")
		ann.is("in", "RUNNING RUNNING")
		w.taken("1 2")
		w.becomes(func() any {
			var changes []string
			for _, r := range w.records(audit.Topic) {
				if _, rest, ok := strings.Cut(string(r.Value), `"operation":"`); ok && strings.Contains(rest, `"connector"`) {
					changes = append(changes, strings.Fields(rest)[0])
				}
			}
			return changes
		}, "[create create alter]")
	})
}

// Goal: a connector is its owner's and the administrators'; a user who changes it gets neither the secrets nor the permissions of
// another user.
// Method: three users.
func TestWhoseAConnectorIs(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		ann, eve, boss := w.as("ann"), w.as("eve"), w.as("boss")
		for _, u := range []world{ann, eve, boss} {
			u.allow(access.Create, "")
			u.allow(access.Write, "n")
		}
		boss.allow(access.Alter, "")
		ann.create("in", "class=numbers topic=n password=sesame")
		eve.equal(w.json(eve.api().List(w.ctx, eve.who, false, false)), "[]")
		for _, err := range []error{
			failed(eve.api().Status(w.ctx, eve.who, "in")), failed(eve.api().Offsets(w.ctx, eve.who, "in")), eve.patch("in", "say", "x"),
			eve.api().Pause(w.ctx, eve.who, "in"), failed(eve.api().Delete(w.ctx, eve.who, "in", false)),
			failed(eve.api().Restart(w.ctx, eve.who, "in", report.Restart{})), failed(eve.api().SetLevel(w.ctx, eve.who, "in", "OFF")),
		} {
			eve.refused(err, fault.ResourceNotFound)
		}
		eve.refused(failed(w.m.Connect().Compare(w.ctx, eve.who, "in", report.Compare{})), fault.ResourceNotFound)
		w.becomes(func() any {
			return slices.ContainsFunc(w.records(audit.Topic), func(r client.Record) bool {
				return strings.Contains(string(r.Value), "compare connector tables")
			})
		}, "true")
		eve.refused(eve.put("in", settings("class=numbers topic=n")), fault.TopicAlreadyExists)
		eve.refused(failed(eve.api().SetLevel(w.ctx, eve.who, "root", "OFF")), fault.ClusterDenied)
		w.has(w.json(eve.api().Validate(w.ctx, eve.who, "numbers", settings("name=in topic=n password=[hidden]"))), "give it again")
		w.has(w.json(ann.api().Validate(w.ctx, ann.who, "numbers", settings("name=in topic=n password=[hidden]"))), `"error_count":0`)
		boss.ok(boss.api().Pause(w.ctx, boss.who, "in"))
		boss.refused(boss.patch("in", "url", "db://mine"), fault.InvalidConfig, "give it again")
		boss.ok(boss.patch("in", "password", "the boss's"))
		w.has(w.json(boss.api().Get(w.ctx, boss.who, "in")), `"owner":"boss"`)
		ann.refused(failed(ann.api().Get(w.ctx, ann.who, "in")), fault.ResourceNotFound)
	})
}

// Goal: the name of a connector is no way to the topics or the group of somebody else, and its owner finds again what was kept.
// Method: those are made by the program first; then a connector is deleted, and made again by another user and by the same.
func TestNameGivesNoRights(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		ann, eve := w.as("ann"), w.as("eve")
		for _, u := range []world{ann, eve} {
			u.allow(access.Create, "")
			u.allow(access.Write, "n")
			u.allow(access.Read, "n")
		}
		w.produce("connect-a-positions")
		w.produce("connect-b-dead-letter")
		w.produce("n", "bad")
		w.ok(w.m.Client().SetGroupOffsets(w.ctx, "connect-c", client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "n"}, Offset: 1}))
		const in, out = "class=numbers topic=n", "class=list topics=n"
		eve.refused(eve.try("a", in), fault.TopicDenied, "not yours")
		eve.refused(eve.try("b", out), fault.TopicDenied, "not yours")
		eve.refused(eve.try("c", out), fault.GroupDenied, "not yours")
		eve.refused(eve.try("d", out+" errors.deadletterqueue.topic.name=other"), fault.TopicDenied)

		w.far.last.Store(1)
		ann.create("in", in)
		ann.create("out", out)
		w.taken("1")
		for name, text := range map[string]string{"in": in, "out": out} {
			ann.remove(name, true)
			eve.refused(eve.try(name, text), fault.TopicDenied, "not yours")
			ann.create(name, text)
		}
		w.far.last.Store(2)
		w.taken("1 2")

		w.produce("empty")
		ann.allow(access.Read, "empty")
		ann.create("e", "class=list topics=empty")
		w.ok(w.m.Client().SetGroupOffsets(w.ctx, "connect-e~history", client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "n"}}))
		ann.remove("e", false)
		eve.refused(eve.try("e", out), fault.GroupDenied, "connect-e~history")
		ann.create("e", out)
	})
}

// Goal: schemas are registered and read with the permissions of the owner. Method: Avro through a topic that the owner may write
// and read.
func TestSchemasOfAnOwner(t *testing.T) {
	c := withLogins
	c.Schemas, c.Connect = languages.All(), &worker.Config{Formats: schemaconvert.All}
	withMember(t, c, func(w world) {
		ann := w.as("ann")
		ann.allow(access.Create, "")
		ann.allow(access.Write, "m")
		ann.allow(access.Read, "n")
		w.far.last.Store(1)
		ann.create("in", "class=numbers topic=m say=n value.converter=avro "+
			"transforms=r transforms.r.type=RegexRouter transforms.r.regex=m transforms.r.replacement=n")
		ann.create("out", "class=list topics=n")
		ann.is("in", "PAUSED PAUSED")
		ann.allow(access.Write, "n")
		w.taken("n1")
	})
}
