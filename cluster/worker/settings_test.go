//go:build node || integration

package worker_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: what is wrong with a connector is rejected with its key and a way out, and files of Kafka Connect are taken. Method: a
// table.
func TestRefusals(t *testing.T) {
	huge := strings.Repeat("a{999}", 300)
	c := &worker.Config{Elsewhere: map[string]string{"s3-sink": "the-full-one"}, Limits: worker.Limits{Connectors: 2, Tasks: 4}}
	withMember(t, cluster.Config{Connect: c}, func(w world) {
		const in = "class=numbers topic=n "
		for text, want := range map[string]string{
			"topic=n":       "connector.class: is needed",
			"class=number":  "did you mean numbers?",
			"class=s3-sink": "the-full-one has it",
			in + "producer.override.bootstrap.servers=b": "kafka-sink",
			"class=numbers":                                              "topic: is needed",
			in + "pasword=x":                                             "pasword: is no setting of numbers; did you mean password?",
			in + "name=other":                                            "make them the same",
			in + "value.converter=xml":                                   "value.converter: names no converter",
			in + "value.converter.colour=red":                            "value.converter.colour: is no setting",
			in + "transforms=a":                                          "transforms.a.type: is needed",
			in + "transforms.a.type=Filter":                              "does not list",
			in + "errors.tolerance=some":                                 "takes one of all, none",
			in + "password=${env:X}":                                     "not among the variables",
			in + "password=${file:x}":                                    "no folder of secrets",
			in + "password=[hidden]":                                     "give it again",
			"class=numbers topic=${env:X}":                               "takes no reference",
			in + "say=${env:X}":                                          "takes no reference",
			"class=list":                                                 "topics: is needed",
			"class=list topics=a/b":                                      "holds the character",
			"class=list topics.regex=a)|(b":                              "no regular expression",
			"class=list topics=a tasks.max=5":                            "at most 4",
			"class=list topics=a tasks.max=0":                            "at least 1",
			"class=list topics.regex=" + huge:                            "steps",
			"class=list topics=a topics.regex=a":                         "cannot stand beside",
			"class=list topics=connect-c-dead-letter":                    "round for ever",
			in + "topic.creation.default.cleanup.policy=shred":           "topic.creation.default.cleanup.policy: ",
			in + "errors.deadletterqueue.topic.name=connect-c-positions": "choose another",
			in + "transforms=a transforms.a.type=InsertHeader transforms.a.header=h transforms.a.value.literal=${env:X}": "takes no reference",
		} {
			w.refused(w.try("c", text), fault.InvalidConfig, want)
		}
		for _, name := range []string{"", "a b", "..", "root", "ü", strings.Repeat("x", 201)} {
			w.refused(w.try(name, in), fault.InvalidConfig, "name: ")
		}
		w.refused(failed(w.api().Create(w.ctx, w.who, report.Create{Name: "c", InitialState: "FAILED"})), fault.InvalidRequest)
		w.refused(w.try("c", in+"say="+strings.Repeat("x", 70_000)), fault.PolicyViolation, "${file:NAME}")
		w.ok(failed(w.api().Create(w.ctx, w.who, report.Create{Name: "c", InitialState: report.Paused, Config: settings(in +
			"consumer.override.max.poll.records=100 consumer.override.auto.offset.reset=earliest producer.override.linger.ms=5 " +
			"errors.log.enable=true key.converter=org.apache.kafka.connect.storage.StringConverter key.converter.schemas.enable=false " +
			"value.converter.schema.registry.url=http://r topic.creation.default.partitions=3 topic.creation.default.retention.ms=77000")})))
		w.is("c", "PAUSED PAUSED")
		w.refused(w.try("c", in), fault.TopicAlreadyExists)
		w.create("a.b", "class=hook topic=h")
		w.refused(w.try("a_b", in), fault.InvalidConfig, "a.b")
		w.refused(w.try("d", in), fault.PolicyViolation, "connect.max_connectors")
		w.refused(w.put("c", settings("class=list topics=a")), fault.InvalidConfig, "cannot change")
		w.refused(w.patch("d", "say", "x"), fault.ResourceNotFound)
		w.far.last.Store(1)
		w.ok(w.api().Resume(w.ctx, w.who, "c"))
		w.holds("n", "1")
		made, err := w.m.Client().Topic(w.ctx, "n")
		w.equal(fmt.Sprint(len(made.Partitions), err), "3 <nil>")
	})
}

// Goal: plugins describe themselves, a validation tries the other side, a preview writes nothing, and a connector's log has a level
// of its own. Method: each call once.
func TestTrials(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.equal(strings.Count(w.json(w.api().Plugins(w.ctx, w.who, true)), `"class"`), "3")
		w.has(w.json(w.api().Plugins(w.ctx, w.who, false)), `"class":"json","type":"converter"`, `"type":"transformation"`)
		w.has(w.json(w.api().Keys(w.ctx, w.who, "list")), `"name":"topics.regex"`, `"name":"password","type":"PASSWORD"`)
		w.refused(failed(w.api().Keys(w.ctx, w.who, "lost")), fault.ResourceNotFound)
		validate := func(text string) string { return w.json(w.api().Validate(w.ctx, w.who, "numbers", settings(text))) }
		w.has(validate("topic=n"), `"error_count":0`)
		w.has(validate("port=x pasword=y"), `"error_count":3`, "takes a whole number", `"name":"pasword","value":"[hidden]"`)
		w.far.away.Store(true)
		w.has(validate("topic=n"), `"error_count":1`, "no answer")
		w.refused(failed(w.api().Preview(w.ctx, w.who, "numbers", settings("topic=n"), 0)), fault.InvalidConfig, "no answer")
		w.far.away.Store(false)
		w.far.last.Store(9)
		hoist := "topic=n transforms=h transforms.h.type=HoistField$Value transforms.h.field=f"
		w.has(w.json(w.api().Preview(w.ctx, w.who, "numbers", settings(hoist), 2)), `"topic":"n","key":null,"value":{"f":2}`)
		w.equal(w.records("n"), "[]")

		w.create("in", "class=numbers topic=n")
		w.holds("n", "1 2 3 4 5 6 7 8 9")
		w.equal(strings.Contains(w.log.String(), "task begins"), "false")
		w.equal(w.json(w.api().SetLevel(w.ctx, w.who, "in", "debug")), `["in"]`)
		w.ok(w.api().RestartTask(w.ctx, w.who, "in", 0))
		w.becomes(func() any { return strings.Contains(w.log.String(), "task begins") }, "true")
		w.has(w.json(w.api().Loggers(w.ctx, w.who)), `"in":{"level":"DEBUG"`, `"root":{"level":"INFO","last_modified":null}`)
		w.equal(w.json(w.api().SetLevel(w.ctx, w.who, "root", "OFF")), `["in","root"]`)
		w.has(w.json(w.api().Logger(w.ctx, w.who, "in")), "OFF")
		w.refused(failed(w.api().SetLevel(w.ctx, w.who, "in", "loud")), fault.InvalidRequest)
		w.refused(failed(w.api().Logger(w.ctx, w.who, "other")), fault.ResourceNotFound)
	})
}

// Goal: tasks get their secrets, and no response, log line or topic shows one. Method: plugins that reveal all their settings, in
// every place where they can; a setting that is no secret is the control, and has to be found in the same places.
func TestSecretsStayHidden(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "db"), []byte("\ufeff# users\r\nann = s3cret\"file\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &worker.Config{Secrets: folder, Env: func(name string) (string, bool) { return "s3cret-env", name == "X" }}
	withMember(t, cluster.Config{Connect: c}, func(w world) {
		const in = "class=numbers topic=n port=31337 password=s3cret-literal url=db://ann:s3cret%2Furl@host/x user=${env:X}"
		w.create("in", in)
		w.create("out", "class=list topics=t port=31337 password=${file:db:ann} url=db://h?password=s3cret-query&user=${env:X}")
		w.produce("t", "bad")
		w.holds("connect-out-dead-letter", "bad")
		w.has(w.far.seen.String(), "s3cret-literal db://ann:s3cret%2Furl@host/x")
		shown, err := w.api().Get(w.ctx, w.who, "in")
		w.has(w.json(shown, err), `"password":"[hidden]"`, `"url":"db://ann:[hidden]@host/x"`, `"user":"${env:X}"`)
		shown.Config["url"] = "db://ann:[hidden]@other/x"
		w.ok(w.put("in", shown.Config))
		w.becomes(func() any {
			return strings.Contains(w.far.seen.String(), "s3cret-literal db://ann:s3cret%2Furl@other/x")
		}, "true")

		w.far.away.Store(true)
		w.far.last.Store(1)
		w.produce("t", "good")
		<-time.After(5 * time.Second)
		places := map[string]string{
			"status":      w.json(w.status("in"), nil),
			"list":        w.json(w.api().List(w.ctx, w.who, true, true)),
			"tasks":       w.json(w.api().Tasks(w.ctx, w.who, "in")),
			"validation":  w.json(w.api().Validate(w.ctx, w.who, "numbers", shown.Config)),
			"preview":     failed(w.api().Preview(w.ctx, w.who, "numbers", settings(in), 1)).Error(),
			"deletion":    fmt.Sprint(w.remove("in", false)),
			"dead letter": fmt.Sprintf("%s", w.records("connect-out-dead-letter")[0].Headers),
		}
		w.far.panics.Store(true)
		places["panic"] = w.json(w.api().Validate(w.ctx, w.who, "numbers", settings(in)))
		<-time.After(time.Minute)
		places["log"] = w.log.String()
		for place, text := range places {
			if strings.Contains(text, "s3cret") || !strings.Contains(text, "31337") {
				t.Errorf("the %s shows a secret, or not the control: %s", place, text)
			}
		}
		w.far.away.Store(false)
		w.far.panics.Store(false)
		w.has(w.json(w.api().Preview(w.ctx, w.who, "numbers", settings(in), 1)), `"value":"[hidden]1"`)
	})
}

// Goal: a password that equals a visible setting is not given away by the places where it is hidden. Method: the name of the plugin as
// the password, in a problem, the log and a preview.
func TestSecretEqualsVisibleWord(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const in = "class=numbers topic=numbers-copy password=numbers"
		w.far.last.Store(1)
		w.has(w.json(w.api().Validate(w.ctx, w.who, "numbers", settings(in+" pasword=x"))), "no setting of numbers")
		w.has(w.json(w.api().Preview(w.ctx, w.who, "numbers", settings(in), 1)), `"topic":"numbers-copy"`)
		w.create("numbers", in)
		w.becomes(func() any { return strings.Contains(w.far.seen.String(), "numbers") }, "true")
		if log := w.log.String(); strings.Contains(log, "connector=[hidden]") || strings.Contains(log, "[hidden]-copy") {
			t.Error(log)
		}
	})
}

// Goal: a node does not start with a folder through which connectors would read its log or its secrets. Method: a link to above
// them.
func TestFoldersStayApart(t *testing.T) {
	above, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(above, link); err != nil {
		t.Skip(err)
	}
	_, err := cluster.Start(t.Context(), cluster.Config{DataDir: filepath.Join(above, "data"), Connect: &worker.Config{Files: link}})
	if err == nil || !strings.Contains(err.Error(), "contains the data directory") {
		t.Errorf("got %v", err)
	}
}
