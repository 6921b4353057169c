//go:build node || integration

package api_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/state/schema"
)

// registerSchema uses Confluent's API.
func (d testNode) registerSchema(subject string, s schema.Schema) {
	d.t.Helper()
	body, err := json.Marshal(s)
	check(d.t, err)
	d.changeRegistry("POST", "/subjects/"+subject+"/versions", string(body))
}

func (d testNode) changeRegistry(method, path, body string) {
	d.t.Helper()
	request, err := http.NewRequestWithContext(d.ctx, method, d.base+path, strings.NewReader(body))
	check(d.t, err)
	response, err := d.plain.Do(request)
	check(d.t, err)
	check(d.t, response.Body.Close())
	if response.StatusCode != http.StatusOK {
		d.t.Fatalf("%s %s: %s", method, path, response.Status)
	}
}

// Goal: subjects are summarized, and versions compared in both directions. Method: an incompatible change in each language.
func TestAdminSubjects(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{})
	d.want(200, `{"compatibility":"BACKWARD","subjects":[],"total":0}`, "GET subjects", "")
	for language, texts := range map[schema.Type][2]string{
		"AVRO":     {`{"type":"record","name":"A","fields":[]}`, `{"type":"record","name":"A","fields":[{"name":"cents","type":"long"}]}`},
		"PROTOBUF": {`syntax = "proto3"; message A {} message cents {}`, `syntax = "proto3"; message A {}`},
		"JSON":     {`{"type":"object"}`, `{"type":"object","required":["cents"]}`},
	} {
		subject := string(language)
		d.changeRegistry("PUT", "/config/"+subject, `{"compatibility":"NONE"}`)
		for _, text := range texts {
			d.registerSchema(subject, schema.Schema{Type: language, Text: text})
		}
		if got := d.want(200, `"forward":[]`, "GET subjects/"+subject+"/comparison?from=1&to=2", ""); !strings.Contains(got, "cents") {
			t.Errorf("%s: %s", language, got)
		}
		d.want(200, `"type":"`+subject+`","latest":2`, "GET subjects", "")
	}
	d.registerSchema("list", schema.Schema{
		Text: `{"type":"array","items":"A"}`, References: []schema.Reference{{Name: "A", Subject: "AVRO", Number: 1}},
	})
	d.want(200, `"referenced_by":[{"name":"A","subject":"list","version":1}]`, "GET subjects/AVRO", "")
	d.changeRegistry("DELETE", "/subjects/AVRO/versions/2", "")
	d.changeRegistry("DELETE", "/subjects/JSON", "")
	d.want(200, `"latest":1`, "GET subjects/AVRO", "")
	d.want(200, `"total":3`, "GET subjects", "")
	d.want(200, `"deleted":true`, "GET subjects?deleted&contains=json", "")
	d.want(404, "", "GET subjects/none", "")
	d.want(404, "", "GET subjects/AVRO/comparison?from=1&to=9", "")
	d.want(400, "", "GET subjects/AVRO/comparison?from=1", "")
}
