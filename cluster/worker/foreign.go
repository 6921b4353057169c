package worker

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// aliasKeys describes the given aliases of a plugin's settings, so that they accept references and are hidden like the originals.
func aliasKeys(p *connect.Plugin, given connect.Config) (keys []connect.Key) {
	for _, f := range p.Foreign {
		if _, set := given[f.Name]; set && f.As != "" {
			keys = append(keys, connect.Key{Name: f.Name, Type: findKey(p.Keys, f.As).Type, Doc: "another name of " + f.As})
		}
	}
	return keys
}

// translate renames the settings of other products to ours, and rejects those that are not supported.
func (s *setup) translate(c connect.Config) {
	for _, key := range slices.Sorted(maps.Keys(c)) {
		switch f := foreignOf(&s.plugin, key); {
		case f == nil, f.As == "" && findKey(s.keys, key) != nil:
		case f.As != "":
			v := cmp.Or(f.Values[strings.ToLower(strings.TrimSpace(c[key]))], c[key])
			if v != "" && c[f.As] != "" && c[f.As] != v {
				s.problemf(key, "is another name of %s, which has another value: keep one of them", f.As)
			}
			c[f.As] = cmp.Or(c[f.As], v)
		case f.Refuses(c[key]):
			s.problemf(key, "is not supported, and would change the records: %s", f.Instead)
		}
	}
}

// unused reports whether an undescribed setting belongs to another product, and is accepted without effect.
func unused(p *connect.Plugin, key string) bool {
	return isIgnoredKey(key) || connect.FindForeign(p.Foreign, key) != nil
}

// notes names the settings that are accepted and change nothing.
func (s *setup) notes(given connect.Config) (notes []string) {
	for _, key := range slices.Sorted(maps.Keys(given)) {
		if findKey(s.keys, key) == nil && unused(&s.plugin, key) && !slices.ContainsFunc(s.problems, func(p connect.Problem) bool {
			return p.Key == key
		}) {
			notes = append(notes, printable(clip(key))+": is not needed here, and changes nothing")
		}
	}
	return append(notes, texts(transform.Notes(given))...)
}

// warningsOf returns the warnings about settings. It reads no secret.
func warningsOf(p *connect.Plugin, given connect.Config) (warnings []string) {
	if p.Warn != nil {
		_ = guarded(func() error { warnings = texts(p.Warn(maps.Clone(given))); return nil }) // a panic shows when the task begins
	}
	for _, converter := range []string{keyKeyConverter, keyValueConverter} {
		if key := converter + "." + keyRegistry; given[key] != "" && !p.IsSink() {
			warnings = append(warnings, key+": is not used: schemas go to this cluster's registry, so give consumers a node's HTTP address")
		}
	}
	return warnings
}

func texts(problems []connect.Problem) (all []string) {
	for _, p := range problems {
		all = append(all, p.Error())
	}
	return all
}
