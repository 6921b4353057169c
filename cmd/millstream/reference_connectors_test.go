//go:build node || integration

package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/cmd/millstream/plugins"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/tests/reference"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// Goal: the reference has every setting of every connector, transform and converter. Method: generate the page from their keys, and
// compare. A node supplies the common settings, and must list no plugin that the page lacks.
func TestReferenceOfConnectors(t *testing.T) {
	config := plugins.All()
	config.Formats = schemaconvert.All
	w := clustertest.Start(t, cluster.Config{Connect: config, Schemas: languages.All()}).Connect()
	p := connectorsPage{Page: reference.New("Connector settings", "the connect.Key lists of the plugins"), t: t, worker: w}
	p.Paragraph("This page lists the settings of all [connectors](#connectors), [transforms](#transforms) and [converters](#converters).\n" +
		"`millstream` and `millstream-full` have the same ones. [Connectors](../connect/overview.md) explains how to use them.")
	p.Paragraph("A duration is milliseconds, or has a unit, such as `1.5s`. A list has commas between its " +
		"entries. A secret is never displayed.\n" +
		"An empty setting counts as not set.")
	p.common()
	p.connectors(config.Plugins)
	p.transforms(slices.Concat(transform.BuiltIn(), config.Transforms))
	p.converters(slices.Concat(convert.BuiltIn(), schemaconvert.All(nil)))
	listed, err := w.Plugins(t.Context(), caller.Who{}, false)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, plugin := range listed {
		names = append(names, plugin.Class)
	}
	same(t, "plugins", p.described, names)
	p.Keep(t, referenceFolder+"connectors.md")
}

type connectorsPage struct {
	*reference.Page
	t         *testing.T
	worker    *worker.Worker
	described []string // the names of plugins
}

// commonKeys returns the settings that a connector has besides its own.
func (p *connectorsPage) commonKeys(plugin string) []report.Key {
	keys, err := p.worker.Keys(p.t.Context(), caller.Who{}, plugin)
	if err != nil {
		p.t.Fatal(err)
	}
	return slices.DeleteFunc(keys, func(k report.Key) bool { return k.Group != "Common" })
}

func (p *connectorsPage) common() {
	p.Heading(2, "Common settings")
	p.Paragraph("Only sinks have `topics`, `topics.regex` and `filtered.changes`. Each connector's section gives its default " +
		"converters.\n" +
		"The mirrors copy bytes, so they have no settings for converters, transforms, errors or topic creation.")
	keys := p.commonKeys("exec-sink")
	withGroup, err := p.worker.Validate(p.t.Context(), caller.Who{}, "generator", map[string]string{"topic.creation.groups": "GROUP"})
	if err != nil {
		p.t.Fatal(err)
	}
	for _, s := range withGroup.Configs {
		if strings.HasPrefix(s.Definition.Name, "topic.creation.GROUP.") {
			keys = append(keys, s.Definition)
		}
	}
	types := map[string]connect.KeyType{"LONG": connect.Int, "BOOLEAN": connect.Bool, "LIST": connect.List}
	var all []connect.Key
	for _, k := range keys {
		key := connect.Key{Name: k.Name, Type: types[k.Type], Doc: k.Documentation, Required: k.Required, Choices: k.Choices}
		if k.DefaultValue != nil && !strings.HasSuffix(k.Name, ".converter") {
			key.Default = *k.DefaultValue
		}
		all = append(all, key)
	}
	p.keys(all)
}

func (p *connectorsPage) connectors(all []connect.Plugin) {
	p.Heading(2, "Connectors")
	all = slices.SortedFunc(slices.Values(all), func(a, b connect.Plugin) int { return strings.Compare(a.Name, b.Name) })
	var index [][]string
	for _, c := range all {
		guarantee := c.Guarantee.String()
		if c.GuaranteeOf != nil {
			guarantee += ", depending on its settings"
		}
		index = append(index, []string{"[`" + c.Name + "`](#" + c.Name + ")", reference.Text(c.Doc), guarantee})
	}
	p.Paragraph("[Each connector's page](../README.md#connect) gives the conditions of its delivery guarantee.")
	p.Table("connector.class, purpose, delivery", index)
	for _, c := range all {
		p.plugin(c.Name, c.Doc, c.Aliases)
		p.described = append(p.described, c.Name)
		var converters []string
		for _, k := range p.commonKeys(c.Name) {
			if strings.HasSuffix(k.Name, ".converter") {
				converters = append(converters, k.Name+"="+*k.DefaultValue)
			}
		}
		if converters != nil {
			p.Paragraph("Default converters: " + reference.Code(converters...) + ".")
		}
		p.keys(c.Keys)
		p.foreign(c.Foreign)
	}
}

// foreign lists the settings of other products' connectors that a connector translates, rejects or ignores.
func (p *connectorsPage) foreign(all []connect.Foreign) {
	var rows [][]string
	var ignored []string
	for _, f := range all {
		name := f.Name
		if strings.HasSuffix(name, ".") {
			name += "*"
		}
		var effect string
		switch {
		case f.As != "":
			effect = "is taken as " + reference.Code(f.As)
		case f.Instead != "" && f.Only != nil:
			only := strings.ReplaceAll(reference.Code(f.Only...), "`, `", "` or `")
			effect = "is rejected unless it is " + only + ": " + reference.Text(f.Instead)
		case f.Instead != "":
			effect = "is rejected: " + reference.Text(f.Instead)
		default:
			ignored = append(ignored, name)
			continue
		}
		if i := slices.IndexFunc(rows, func(row []string) bool { return row[1] == effect }); i >= 0 {
			rows[i][0] += ", " + reference.Code(name)
		} else {
			rows = append(rows, []string{reference.Code(name), effect})
		}
	}
	if ignored != nil {
		rows = append(rows, []string{reference.Code(ignored...), "is accepted with a note, and has no effect"})
	}
	p.Table("setting of another product, here it", rows)
}

func (p *connectorsPage) transforms(all []connect.Transform) {
	p.Heading(2, "Transforms")
	p.Paragraph("A [transform](../connect/transforms.md) has its settings below `transforms.ALIAS.`, where ALIAS " +
		"is an entry of `transforms`. A type\n" +
		"with `$Value` also exists with `$Key`, for the key of a record. Every transform has these settings:")
	p.keys(transform.Keys(connect.Config{"transforms": "ALIAS"}, nil))
	slices.SortFunc(all, func(a, b connect.Transform) int { return strings.Compare(a.Name, b.Name) })
	for _, kind := range all {
		p.described = append(p.described, kind.Name)
		if !strings.HasSuffix(kind.Name, "$Key") {
			p.plugin(reference.Text(kind.Name), kind.Doc, kind.Aliases)
			p.keys(kind.Keys)
		}
	}
	p.Heading(2, "Predicates")
	p.Paragraph("A predicate has its settings below `predicates.ALIAS.`, where ALIAS is an entry of `predicates`.")
	keys := transform.Keys(connect.Config{"predicates": "ALIAS"}, nil)
	for kind := range strings.FieldsSeq(strings.NewReplacer(",", "", " or ", " ").Replace(keys[0].Doc)) { // it lists the types
		for _, k := range transform.Keys(connect.Config{"predicates": "ALIAS", "predicates.ALIAS.type": kind}, nil)[1:] {
			k.Doc = "for " + kind + ": " + k.Doc
			keys = append(keys, k)
		}
	}
	p.keys(keys)
}

func (p *connectorsPage) converters(all []connect.Format) {
	p.Heading(2, "Converters")
	p.Paragraph("A [converter](../connect/converters.md) has its settings below `key.converter.` or `value.converter.`.")
	for i, f := range all {
		if isReplaced := slices.ContainsFunc(all[i+1:], func(later connect.Format) bool { return later.Name == f.Name }); !isReplaced {
			p.described = append(p.described, f.Name)
			p.plugin(f.Name, f.Doc, f.Aliases)
			p.keys(f.Keys)
		}
	}
}

func (p *connectorsPage) plugin(name, doc string, aliases []string) {
	p.Heading(3, name)
	if doc = reference.Text(doc); aliases != nil {
		doc += " Other names: " + reference.Code(aliases...) + "."
	}
	p.Paragraph(doc)
}

func (p *connectorsPage) keys(all []connect.Key) {
	var rows [][]string
	for _, k := range all {
		if k.Doc == "" {
			p.t.Errorf("the setting %s has no Doc", k.Name)
		}
		if k.Prefix {
			k.Name += "*"
		}
		value := k.Default
		if strings.TrimSpace(value) != value {
			value = fmt.Sprintf("%q", value)
		}
		if value = reference.Code(value); k.Required && value == "" {
			value = "required"
		}
		rows = append(rows, []string{reference.Code(k.Name), valuesOf(k), value, reference.Text(k.Doc)})
	}
	p.Table("setting, values, default, meaning", rows)
}

func valuesOf(k connect.Key) string {
	kind := map[connect.KeyType]string{
		connect.String: "text", connect.Int: "integer", connect.Bool: "boolean", connect.List: "list", connect.Duration: "duration",
		connect.Secret: "secret",
	}[k.Type]
	unit := map[connect.KeyType]string{connect.Duration: " ms"}[k.Type]
	switch {
	case k.Max != 0:
		return fmt.Sprintf("%s, %d to %d%s", kind, k.Min, k.Max, unit)
	case k.Min != 0:
		return fmt.Sprintf("%s, from %d%s", kind, k.Min, unit)
	}
	return cmp.Or(reference.Code(k.Choices...), kind)
}
