package browser

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/millstream-io/millstream/state/schema"
)

const orderSchema = `{"type":"record","name":"Order","doc":%q,"fields":[{"name":"total","type":"Money"}%s]}`

func (s *shop) registerOrders() {
	s.post("/subjects/money/versions",
		fmt.Sprintf(`{"schema":%q}`, `{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}`))
	for _, fields := range []string{`,{"name":"count","type":"int"}`, `,{"name":"gift","type":"boolean","default":false}`} {
		s.post("/subjects/orders-value/versions", fmt.Sprintf(`{"schema":%q,"references":[{"name":"Money","subject":"money","version":1}]}`,
			fmt.Sprintf(orderSchema, markup, fields)))
	}
	s.post("/subjects/"+url.PathEscape("a/"+markup)+"/versions", `{"schemaType":"JSON","schema":"{}"}`)
}

var _ = addSights("schemas", (*shop).registerOrders,
	sight{"schemas", "schemas", func(b *tab) { b.sees("td", markup) }},
	sight{"subject", "schemas/orders-value", func(b *tab) { b.sees("pre", "planted"); b.sees("dd", "money, version 1") }},
	sight{"schema-diff", "schemas/orders-value/compare", func(b *tab) { b.sees("ins", "gift") }},
	sight{"schema-check", "schemas/orders-value/register", func(b *tab) {
		b.fill("Schema text", fmt.Sprintf(orderSchema, "", `,{"name":"buyer","type":"string"}`))
		b.press("Check compatibility")
		b.sees(".findings", "buyer")
	}},
)

// confirmDeletion types a name into the open dialog, and submits it.
func (b *tab) confirmDeletion(name, action string) {
	b.t.Helper()
	b.fill("Type", name)
	b.finish(action)
}

// finish submits the open dialog, and waits until the node has accepted that.
func (b *tab) finish(action string) {
	b.t.Helper()
	b.press(action)
	b.lacks("dialog")
}

// Goal: a subject is created, evolved, compared and deleted in each language. Method: its second version is incompatible, and is
// rejected with the reason until the level allows it. The registry's client has the truth.
func TestAdminSchemas(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 409", "status of 404")
	for language, texts := range map[string][2]string{
		"Avro":     {`{"type":"record","name":"A","fields":[]}`, `{"type":"record","name":"A","fields":[{"name":"cents","type":"long"}]}`},
		"Protobuf": {`syntax = "proto3"; message A {} message cents {}`, `syntax = "proto3"; message A {}`},
		"JSON":     {`{"type":"object"}`, `{"type":"object","required":["cents"]}`},
	} {
		subject := language + "/" + markup
		b.visit("schemas")
		b.press("New schema")
		b.fill("Schema text", texts[0])
		b.fill("Subject", subject)
		b.choose("Format", language)
		b.press("Check compatibility")
		b.sees(".verdict", "BACKWARD accepts")
		b.press("Register schema")
		b.sees("h2", "Version 1")
		b.press("Register")
		b.fill("Schema text", texts[1])
		b.press("Check compatibility")
		b.sees(".verdict li", "cents")
		b.press("Register schema")
		b.sees(".problem", "cents")
		b.press("Set compatibility")
		b.choose("Level", "FORWARD")
		b.finish("Save")
		b.press("Register schema")
		b.sees("h2", "Version 2")
		b.press("Compare")
		b.sees("ins, del", "cents")
		b.sees(".verdict", "Version 2 cannot read what version 1 writes")
		b.sees(".verdict", "Version 1 reads what version 2 writes")
	}
	b.press("Versions")
	b.press("Delete version 2")
	b.finish("Delete version 2")
	b.sees("h2", "Version 1")
	subject := eval[string](b, "document.querySelector('h1').textContent")
	for _, action := range []string{"Delete subject", "Delete permanently"} {
		b.visit("schemas/" + url.PathEscape(subject))
		b.press(action)
		b.confirmDeletion(subject, action)
	}
	if left, err := s.Schemas().Versions(t.Context(), "", schema.AlsoDeleted); err != nil || len(left) != 4 {
		t.Errorf("the registry has %v, %v", left, err)
	}
}
