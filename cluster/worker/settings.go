package worker

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/transform"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxSettings bounds the settings of a connector, and so the problems that are looked for.
const maxSettings = 4096

// setup is the parsed form of a connector's settings. Only one goroutine at a time may use its transforms and converters.
type setup struct {
	name    string
	plugin  connect.Plugin
	keys    []connect.Key  // all keys that these settings may have
	config  connect.Config // with defaults and with secrets
	written connect.Config // without defaults, under the plugin's own names
	scrub   scrubber
	owner   definition.Owner // for whom it runs or is previewed

	problems  []connect.Problem // if there are any, the following fields are incomplete
	referring bool              // the settings contain references

	chain      *transform.Chain
	key, value connect.Converter
	topics     []string // that a sink reads
	pattern    *regexp.Regexp
	writes     []string // as far as they are known
	creation   runner.Creation
	tasks      int
	guarantee  connect.Guarantee
}

// plugin finds a plugin by its name, an alias, or the last part of an alias that is a Java class name, with or without
// "Connector".
func (w *Worker) plugin(name string) (connect.Plugin, bool) {
	name = strings.TrimSpace(name)
	for _, matches := range []func(connect.Plugin) bool{
		func(p connect.Plugin) bool { return p.Name == name },
		func(p connect.Plugin) bool { return matchesAlias(p.Aliases, name, "Connector") },
	} {
		if i := slices.IndexFunc(w.config.Plugins, matches); i >= 0 {
			return w.config.Plugins[i], true
		}
	}
	return connect.Plugin{}, false
}

func matchesAlias(aliases []string, name, ending string) bool {
	return name != "" && slices.ContainsFunc(aliases, func(alias string) bool {
		short := alias[strings.LastIndex(alias, ".")+1:]
		return name == alias || name == short || name+ending == short
	})
}

// noPlugin returns the message for an unknown plugin name.
func (w *Worker) noPlugin(name string) string {
	if program := w.config.Elsewhere[strings.TrimSpace(name)]; program != "" {
		return fmt.Sprintf("%s is not linked into this program: %s has it", name, program)
	}
	names := slices.Sorted(maps.Keys(w.config.Elsewhere))
	var linked []string
	for _, p := range w.config.Plugins {
		linked = append(linked, p.Name)
	}
	slices.Sort(linked)
	return fmt.Sprintf("%.200q is no plugin of this node, which has %s%s", name, cmp.Or(strings.Join(linked, ", "), "none"),
		syntax.DidYouMean(clip(name), append(linked, names...)))
}

func (w *Worker) formatsOver(r registered.Registry) []connect.Format {
	if w.config.Formats == nil {
		return convert.BuiltIn()
	}
	return slices.Concat(convert.BuiltIn(), w.config.Formats(r))
}

func findFormat(formats []connect.Format, name string) (connect.Format, bool) {
	name = strings.TrimSpace(name)
	for _, f := range slices.Backward(formats) {
		if strings.EqualFold(f.Name, name) || matchesAlias(f.Aliases, name, "Converter") {
			return f, true
		}
	}
	return connect.Format{}, false
}

// keysOf describes all keys that the settings may have, given their converters and transforms.
func (w *Worker) keysOf(p *connect.Plugin, given connect.Config) []connect.Key {
	keys := slices.Concat(commonKeys(p), p.Keys, aliasKeys(p, given))
	for _, converter := range []string{keyKeyConverter, keyValueConverter} {
		f, _ := findFormat(w.formats, cmp.Or(given[converter], findKey(keys, converter).Default))
		for _, k := range f.Keys {
			k.Name = converter + "." + k.Name
			keys = append(keys, k)
		}
	}
	return offered(p, slices.Concat(keys, creationKeys(given), transform.Keys(given, w.transforms)))
}

// prepare parses settings. It blocks only on secret files. The problems contain no secret.
func (w *Worker) prepare(p connect.Plugin, given connect.Config, formats []connect.Format) *setup {
	s := &setup{name: given[keyName], plugin: p}
	if len(given) > maxSettings {
		s.problemf(keyClass, "has %d settings beside it, and takes at most %d", len(given), maxSettings)
		return s
	}
	s.keys = w.keysOf(&p, given)
	if resolved, whole := w.resolveAll(s, given); whole {
		if err := guarded(func() error { w.build(s, resolved, formats); return nil }); err != nil {
			s.problemf(keyClass, "%v", err)
		}
	}
	s.refuseUnknown(given)
	for i, p := range s.problems {
		s.problems[i].Message = s.scrub.text(p.Message)
	}
	return s
}

func (s *setup) problemf(key, format string, args ...any) {
	s.problems = append(s.problems, connect.Problemf(key, format, args...)...)
}

func (w *Worker) build(s *setup, resolved connect.Config, formats []connect.Format) {
	p := &s.plugin
	s.translate(resolved)
	s.written = maps.Clone(resolved)
	if p.Adapt != nil {
		p.Adapt(resolved)
	}
	c, common := connect.Settle(commonKeys(p), resolved)
	c, own := connect.Settle(p.Keys, c)
	if len(own) == 0 && p.Validate != nil {
		own = p.Validate(c)
	}
	s.config, s.problems = c, slices.Concat(s.problems, common, own)
	s.key, s.value = s.converter(keyKeyConverter, formats), s.converter(keyValueConverter, formats)
	w.buildChain(s)
	s.readTopics()
	s.readCreation()
	if len(s.problems) > 0 {
		return
	}
	limit := max(1, c.Int(keyTasks))
	s.tasks = 1
	switch {
	case p.Receive != nil:
	case p.Tasks != nil:
		s.tasks = max(1, min(p.Tasks(c, limit), limit))
	case p.IsSink():
		s.tasks = limit
	}
	s.guarantee = p.Guarantee
	if p.GuaranteeOf != nil {
		s.guarantee = p.GuaranteeOf(c)
	}
	if p.Writes != nil {
		s.writes = p.Writes(c)
	}
}

// limit rejects too many tasks. The tasks of an existing connector run on every node, whatever that node's limit is.
func (w *Worker) limit(s *setup) {
	if most := w.config.Limits.Tasks; s.tasks > most {
		s.problemf(keyTasks, "takes at most %d, which is connect.max_tasks of this node", most)
	}
}

// tooNewProblems refuses the settings that 0.3.0 lacks while a task may move to such a node.
func (w *Worker) tooNewProblems(c connect.Config) (problems []connect.Problem) {
	for _, key := range []string{runner.FilteredKey, transform.RekeyedKey, transform.OptionalKey, transform.UnmaskedKey} {
		if _, isSet := c[key]; isSet && w.upgrading() {
			const why = "would stop the connector on a node of release 0.3.0: set it once the upgrade is finished"
			problems = append(problems, connect.Problemf(key, why)...)
		}
	}
	return problems
}

func (w *Worker) buildChain(s *setup) {
	chain, problems := transform.NewChain(s.config, w.transforms)
	for i, p := range problems {
		kind := strings.TrimSpace(s.config[p.Key])
		if program := w.config.Elsewhere[kind]; program != "" && strings.HasSuffix(p.Key, ".type") {
			problems[i].Message = fmt.Sprintf("%s is not linked into this program: %s has it", kind, program)
		}
	}
	s.chain, s.problems = chain, append(s.problems, problems...)
}

func (s *setup) converter(key string, formats []connect.Format) connect.Converter {
	f, ok := findFormat(formats, s.config[key])
	if !ok {
		names := map[string]bool{}
		for _, f := range formats {
			names[f.Name] = true
		}
		known := strings.Join(slices.Sorted(maps.Keys(names)), ", ")
		if strings.Contains(s.config[key], ".") {
			known += ". Java classes are not loaded: write one of those; avro, protobuf and json-schema use the built-in registry"
		}
		s.problemf(key, "names no converter of this node, which has %s", known)
		return nil
	}
	var converter connect.Converter
	c, problems := connect.Settle(f.Keys, s.config.Below(key+"."))
	if !s.plugin.IsSink() { // only a warning. A sink would read another registry's ids as ours.
		delete(c, keyRegistry)
	}
	if len(problems) == 0 {
		converter, problems = f.New(c, key == keyKeyConverter)
	}
	for _, p := range problems {
		s.problemf(strings.TrimSuffix(key+"."+p.Key, "."), "%s", p.Message)
	}
	return converter
}

func (s *setup) readTopics() {
	if dead := s.config[keyDeadLetters]; dead != "" {
		if err := config.CheckName(dead); err != nil {
			s.problemf(keyDeadLetters, "%v", err)
		} else if dead == runner.PositionsTopic(s.name) {
			s.problemf(keyDeadLetters, "is the topic of the connector's offsets: choose another")
		}
	}
	if !s.plugin.IsSink() {
		return
	}
	s.topics = slices.Compact(slices.Sorted(slices.Values(s.config.List(keyTopics))))
	regex := strings.TrimSpace(s.config[keyPattern])
	switch {
	case len(s.topics) == 0 && regex == "":
		s.problemf(keyTopics, "is needed, or %s: the topics that the sink reads", keyPattern)
	case len(s.topics) > 0 && regex != "":
		s.problemf(keyPattern, "cannot stand beside %s: keep one of them", keyTopics)
	case regex != "":
		var err error
		if s.pattern, err = new(pattern.Budget).Whole(regex); err != nil {
			s.problemf(keyPattern, "is no regular expression: %v", err)
		}
	}
	for _, topic := range s.topics {
		if err := config.CheckName(topic); err != nil {
			s.problemf(keyTopics, "%v", err)
		} else if topic == s.deadLetters() {
			s.problemf(keyTopics, "has the topic of the connector's dead letters, which would go round for ever")
		}
	}
}

func (s *setup) deadLetters() string {
	return cmp.Or(s.config[keyDeadLetters], runner.DeadLetterTopic(s.name))
}

func (s *setup) refuseUnknown(given connect.Config) {
	const maxTold = 20
	var names []string
	for _, k := range s.keys {
		names = append(names, k.Name)
	}
	told := 0
	for _, key := range slices.Sorted(maps.Keys(given)) {
		if findKey(s.keys, key) != nil || unused(&s.plugin, key) || s.belowProblem(key) || told == maxTold {
			continue
		}
		told++
		why := "is no setting of " + s.plugin.Name + syntax.DidYouMean(clip(key), names)
		if parts := strings.SplitN(key, ".", 3); len(parts) == 3 && (parts[0] == "transforms" || parts[0] == "predicates") &&
			!slices.Contains(given.List(parts[0]), parts[1]) {
			why = "belongs to an alias that the setting " + parts[0] + " does not list"
		}
		if mirror.IsPlugin(s.plugin.Name) && ofRecords(key) {
			why = "does not apply to a mirror, which copies records and topics as they are"
		}
		s.problemf(key, "%s", why)
	}
}

// belowProblem reports whether a setting belongs to a converter, a transform or a predicate that is unknown itself.
func (s *setup) belowProblem(key string) bool {
	return slices.ContainsFunc(s.problems, func(p connect.Problem) bool {
		of, typed := strings.CutSuffix(p.Key, ".type")
		typed = typed && hasAnyPrefix(of, "transforms.", "predicates.") && findKey(s.keys, p.Key) != nil
		return (typed || p.Key == keyKeyConverter || p.Key == keyValueConverter) && strings.HasPrefix(key, of+".")
	})
}

// invalid returns the error for settings with problems, or nil.
func invalid(problems []connect.Problem) error {
	if len(problems) == 0 {
		return nil
	}
	var all []string
	for _, p := range problems {
		all = append(all, printable(clip(p.Key))+": "+p.Message)
	}
	return fault.New(fault.InvalidConfig, "the settings are not in order: %s", strings.Join(all, "; "))
}

// attempt returns the part of the settings that the runner needs for an attempt.
func (s *setup) attempt(port runner.Port, t connect.Task) runner.Attempt {
	return runner.Attempt{
		Port: port, Plugin: s.plugin, Task: t, Transform: s.step(), Key: s.key, Value: s.value, Topics: s.topics, Pattern: s.pattern,
		Chain: s.chain, WarnsOfFiltered: s.warnsUnless(runner.FilteredKey), WarnsOfRekeyed: s.warnsUnless(transform.RekeyedKey),
		IDFields: s.idFields(),
		Upserts:  s.upserts,
		Errors:   runner.Errors{Fatal: s.config[keyTolerance] == "none", Topic: s.config[keyDeadLetters], Written: s.has(keyTolerance)},
		Creation: s.creation, Scrub: s.scrub.text,
	}
}

func (s *setup) has(key string) bool { return strings.TrimSpace(s.written[key]) != "" }

func (s *setup) step() connect.Step {
	if len(s.config.List("transforms")) == 0 {
		return nil
	}
	return s.chain.Apply
}
