//go:build node || integration

package worker_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// Goal: a preview registers no schema. Method: previews with each converter that has one; the connector itself is the control.
func TestPreviewRegistersNoSchema(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), Connect: &worker.Config{Formats: schemaconvert.All}}, func(w world) {
		const in = "class=numbers topic=n say=n transforms=t transforms.t.type=HoistField$Value transforms.t.field=f value.converter="
		registered := func() any {
			return failed(w.m.Schemas().Version(w.ctx, "n-value", schema.Latest, schema.NotDeleted)) == nil
		}
		w.far.last.Store(1)
		for _, converter := range []string{"avro", "protobuf", "json-schema"} {
			p, err := w.api().Preview(w.ctx, w.who, "numbers", settings(in+converter), 1)
			w.ok(err)
			w.equal(string(p.Records[0].Value)+p.Records[0].Error, `{"f":"n1"}`)
		}
		w.equal(registered(), "false")
		w.create("in", in+"avro")
		w.becomes(registered, "true")
	})
}

// Goal: only its owner can use a connector's secret in a validation or a preview, and CheckSettings contacts nothing. Method: an
// operator sends [hidden] under the connector's name, while the external system is down.
func TestTrialsKeepSecrets(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		ann, operator := w.as("ann"), w.as("operator")
		for _, user := range []world{ann, operator} {
			user.allow(access.Create, "")
			user.allow(access.Write, "n")
		}
		operator.allow(access.Alter, "")
		const secret = "Zq8-long-secret"
		ann.create("in", "class=numbers topic=n password="+secret)
		w.far.away.Store(true)
		given := settings("name=in class=numbers topic=n password=[hidden]")
		checked := w.json(w.api().CheckSettings(w.ctx, ann.who, "numbers", given))
		validated := w.json(w.api().Validate(w.ctx, ann.who, "numbers", given))
		w.has(checked, `"error_count":0`)
		w.has(validated, "no answer")
		w.equal(strings.Contains(checked+validated, secret), "false")
		w.has(w.json(w.api().CheckSettings(w.ctx, operator.who, "numbers", given)), "give it again")
		w.has(w.json(w.api().Validate(w.ctx, operator.who, "numbers", given)), "give it again")
		w.refused(failed(w.api().Preview(w.ctx, operator.who, "numbers", given, 1)), fault.InvalidConfig, "give it again")
		ann.forbid(access.Create)
		w.refused(failed(w.api().CheckSettings(w.ctx, ann.who, "numbers", given)), fault.ClusterDenied)
	})
}
