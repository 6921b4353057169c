//go:build node || integration

package statements_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: statements create, list, describe and drop connectors with the Connect API's permissions, and no response or log line has a
// secret. Method: a generator with a password, created in valid and invalid ways, also by a user without permissions.
func TestConnectors(t *testing.T) {
	plugin, c := generator.Source(), withLogins
	plugin.Keys = append(plugin.Keys, connect.Key{Name: "password", Type: connect.Secret, Doc: "unused"})
	c.Connect = &worker.Config{Plugins: []connect.Plugin{plugin}}
	withMember(t, c, func(w world) {
		const with = ` Numbers WITH ('connector.class' = 'generator', "topic" = 'numbers', 'password' = 'hunter2')`
		ann := w.as("ann")
		_, denied := ann.try("CREATE SOURCE CONNECTOR" + with)
		w.equal(fault.CodeOf(denied).Denied(), "true")
		said := []any{
			denied.Error(),
			w.refused("CREATE SINK CONNECTOR"+with, fault.InvalidRequest, "is a source"),
			w.refused("CREATE SOURCE CONNECTOR x WITH ('password' 'hunter2')", fault.InvalidRequest),
			w.refused("CREATE SOURCE CONNECTOR"+with+"; DROP STREAM s", fault.ResourceNotFound),
			w.do("CREATE SOURCE CONNECTOR" + with), w.do("CREATE SOURCE CONNECTOR IF NOT EXISTS" + with),
			w.refused("CREATE SOURCE CONNECTOR"+with, fault.TopicAlreadyExists),
			w.do("SHOW CONNECTORS"), w.do("DESCRIBE CONNECTOR numbers"),
		}
		w.becomes(func() any {
			c := w.do("DESCRIBE CONNECTOR numbers").Connectors[0]
			return fmt.Sprintln(c.Name, c.Type, c.Class, c.State, c.Topics)
		}, "Numbers source generator RUNNING [numbers]\n")
		w.equal([]any{w.do("SHOW SINK CONNECTORS").Connectors, ann.do("SHOW CONNECTORS").Connectors}, "[[] []]")
		ann.refused("DROP CONNECTOR numbers", fault.ResourceNotFound)
		w.equal(w.do("DROP CONNECTOR numbers; DROP CONNECTOR IF EXISTS numbers; SHOW CONNECTORS").Connectors, "[]")
		text, err := json.Marshal(said)
		if w.ok(err); strings.Contains(string(text), "hunter2") || w.log.has("hunter2") {
			w.t.Errorf("the secret is in the log or in %s", text)
		}
	})
}
