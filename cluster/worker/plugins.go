package worker

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// The groups in which tools show settings.
const (
	commonGroup = "Common"
	ownGroup    = "Connector"
)

// Plugins implements API.
func (w *Worker) Plugins(_ context.Context, who caller.Who, connectorsOnly bool) ([]report.Plugin, error) {
	if _, err := w.requester(who); err != nil {
		return nil, err
	}
	all := []report.Plugin{}
	for _, p := range w.config.Plugins {
		kind := report.Source
		if p.IsSink() {
			kind = report.Sink
		}
		all = append(all, report.Plugin{Class: p.Name, Type: kind, Doc: p.Doc, Guarantee: p.Guarantee.String(), Aliases: p.Aliases})
	}
	byName := func(a, b report.Plugin) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Class, b.Class))
	}
	slices.SortFunc(all, func(a, b report.Plugin) int { return cmp.Compare(a.Class, b.Class) })
	if connectorsOnly {
		return all, nil
	}
	var more []report.Plugin // of two with the same name, the later wins
	for _, f := range slices.Backward(w.formats) {
		more = append(more, report.Plugin{Class: f.Name, Type: report.Converter, Doc: f.Doc, Aliases: f.Aliases})
	}
	for _, t := range slices.Backward(w.transforms) {
		more = append(more, report.Plugin{Class: t.Name, Type: report.Transformation, Doc: t.Doc, Aliases: t.Aliases})
	}
	slices.SortStableFunc(more, byName)
	return append(all, slices.CompactFunc(more, func(a, b report.Plugin) bool { return byName(a, b) == 0 })...), nil
}

// Keys implements API.
func (w *Worker) Keys(_ context.Context, who caller.Who, plugin string) ([]report.Key, error) {
	if _, err := w.requester(who); err != nil {
		return nil, err
	}
	if p, ok := w.plugin(plugin); ok {
		return describeAll(offered(&p, slices.Concat(commonKeys(&p), p.Keys)), p.Keys), nil
	}
	if f, ok := findFormat(w.formats, plugin); ok {
		return describeAll(f.Keys, f.Keys), nil
	}
	for _, t := range slices.Backward(w.transforms) {
		if t.Name == plugin || slices.Contains(t.Aliases, plugin) {
			return describeAll(t.Keys, t.Keys), nil
		}
	}
	return nil, fault.New(fault.ResourceNotFound, "%s", w.noPlugin(plugin))
}

func describeAll(keys, own []connect.Key) []report.Key {
	all := make([]report.Key, len(keys))
	for i, k := range keys {
		all[i] = describe(k, i+1)
		if slices.ContainsFunc(own, func(o connect.Key) bool { return o.Name == k.Name }) {
			all[i].Group = ownGroup
		}
	}
	return all
}

var typeNames = map[connect.KeyType]string{connect.Int: "LONG", connect.Bool: "BOOLEAN", connect.List: "LIST", connect.Secret: "PASSWORD"}

func describe(k connect.Key, order int) report.Key {
	d := report.Key{
		Name: k.Name, Type: cmp.Or(typeNames[k.Type], "STRING"), Required: k.Required, Importance: "MEDIUM", Documentation: k.Doc,
		Group: commonGroup, Width: "MEDIUM", Dependents: []string{}, Order: order, Choices: k.Choices,
	}
	if k.Prefix {
		d.Name += "*"
	}
	if k.Required {
		d.Importance = "HIGH"
	}
	d.DisplayName = d.Name
	if k.Default != "" {
		d.DefaultValue = &k.Default
	}
	return d
}

// validation lists each known or given setting, with its problems.
func validation(s *setup, given connect.Config, problems []connect.Problem) report.Validation {
	keys := slices.DeleteFunc(slices.Clone(s.keys), func(k connect.Key) bool { return k.Prefix })
	own, errors := slices.Clone(s.plugin.Keys), map[string][]string{}
	for _, p := range problems {
		key := cmp.Or(p.Key, keyClass)
		errors[key] = append(errors[key], s.scrub.text(p.Message))
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if k := findKey(s.keys, name); k != nil && k.Prefix {
			keys = append(keys, connect.Key{Name: name, Type: k.Type, Doc: k.Doc})
			if findKey(s.plugin.Keys, name) != nil {
				own = append(own, keys[len(keys)-1])
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(errors)) {
		if findKey(keys, name) == nil {
			keys = append(keys, connect.Key{Name: name})
		}
	}
	v := report.Validation{Name: s.plugin.Name, ErrorCount: len(problems), Groups: []string{commonGroup, ownGroup}}
	v.Warnings, v.Notes = warningsOf(&s.plugin, given), s.notes(given)
	secret := s.secretKeys(given)
	for _, k := range describeAll(keys, own) {
		value := report.Value{
			Name: k.Name, Value: k.DefaultValue, Visible: true,
			RecommendedValues: append([]string{}, k.Choices...), Errors: append([]string{}, errors[k.Name]...),
		}
		if text, ok := given[k.Name]; ok {
			text = show(text, slices.Contains(secret, k.Name))
			value.Value = &text
		}
		v.Configs = append(v.Configs, report.Setting{Definition: k, Value: value})
	}
	return v
}
