package worker

import (
	"os"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a stored sink tells its topic from a later one. Method: a sample of its definition, and two ids.
func TestStoredCopies(t *testing.T) {
	sample, err := os.ReadFile("../../tests/stored/testdata/connector-copied-1.json")
	if err != nil {
		t.Fatal(err)
	}
	d := readDefinition(definition.Definition{Body: sample})
	for id, want := range map[record.TopicID]bool{{}: false, {1}: true} {
		if !d.Tracked || d.recreated(&placement.Table{Topics: map[string]*placement.Topic{"t": {ID: id}}}, "t") != want {
			t.Errorf("id %s: want %t", id, want)
		}
	}
}

// Goal: stored prefixes come to cover further topics, and few others. Method: a sample, a similar name and a different one.
func TestStoredUnrouted(t *testing.T) {
	sample, err := os.ReadFile("../../tests/stored/testdata/connector-unrouted-1.json")
	if err != nil {
		t.Fatal(err)
	}
	d := readDefinition(definition.Definition{Body: sample})
	d.Unrouted = withPrefixOf(withPrefixOf(d.Unrouted, "shop-2"), "mail")
	for topic, want := range map[string]bool{"shop-17": true, "shop-2": true, "mail": true, "sales": false} {
		if d.isUnrouted(topic) != want {
			t.Errorf("%s is in %q: want %t", topic, d.Unrouted, want)
		}
	}
}

// Goal: a prefix covers only its own topics. Method: each setting that gives one, and a similar name.
func TestCopiesByPrefix(t *testing.T) {
	for _, key := range []string{"topic.prefix", "database.server.name", "database"} {
		d := defined{stored: stored{Config: map[string]string{key: "shop"}}}
		if !d.namesTopic("shop.public.t") || d.namesTopic("shop-logs") {
			t.Errorf("%s=shop selects the wrong topics", key)
		}
	}
	if !debeziumTopic.MatchString("shop.public.t") || debeziumTopic.MatchString("logs.2026.12") || debeziumTopic.MatchString("app.logs") {
		t.Error("the wrong topics count as those of an external Debezium")
	}
}

// Goal: a stored sink tells its input from a later one. Method: a sample of its definition, and two ids.
func TestStoredInputs(t *testing.T) {
	sample, err := os.ReadFile("../../tests/stored/testdata/connector-inputs-1.json")
	if err != nil {
		t.Fatal(err)
	}
	d := readDefinition(definition.Definition{Body: sample})
	for id, want := range map[record.TopicID]bool{{}: false, {1}: true} {
		if d.Inputs["t"].Recreated == 0 || d.lostInput(&placement.Table{Topics: map[string]*placement.Topic{"t": {ID: id}}}, "t") != want {
			t.Errorf("id %s: want %t", id, want)
		}
	}
}
