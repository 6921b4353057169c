package schemasync

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	keyEnabled   = "sync.schemas.enabled"
	keyUnchecked = "sync.schemas.unchecked.topics"
	// prefix is followed by the settings of package web, and by two of its own.
	prefix   = "source.registry."
	keyURL   = prefix + "url"
	keyTopic = prefix + "topic"

	// registryTopic holds this cluster's schemas, and by default the other's.
	registryTopic = "_schemas"
)

// withoutSchemas is the remedy for whatever keeps records waiting.
const withoutSchemas = "to copy records without schemas, set " + keyEnabled + "=false"

// Keys returns the settings of a mirror that this package reads.
func Keys() []connect.Key {
	return append([]connect.Key{
		{Name: keyEnabled, Type: connect.Bool, Default: "true", Doc: "copy schemas with their ids"},
		{Name: keyUnchecked, Doc: "a regular expression for the topics whose schema ids need not mean the same here"},
		{Name: keyTopic, Default: registryTopic, Doc: "the topic in which the other cluster's registry stores its schemas"},
		{Name: keyURL, Doc: "the URL of that registry, to read it through REST instead"},
	}, httpKeys()...)
}

func httpKeys() (all []connect.Key) {
	for _, k := range web.Keys() {
		if k.Name == "timeout" {
			k.Default = "10s" // records wait meanwhile
		}
		k.Name, k.Doc = prefix+k.Name, "for the registry: "+k.Doc
		all = append(all, k)
	}
	return all
}

// Validate returns the problems of settled settings. None reveals a value.
func Validate(c connect.Config) (problems []connect.Problem) {
	_, errUnchecked := new(pattern.Budget).Whole(c[keyUnchecked])
	switch {
	case !c.Bool(keyEnabled):
		return nil
	case errUnchecked != nil:
		return connect.Problemf(keyUnchecked, "%v", errUnchecked)
	case slices.Contains(c.List("source.topics"), registryTopic):
		return connect.Problemf("source.topics", "names %s, whose schemas are copied anyway: leave it out, or set %s=false",
			registryTopic, keyEnabled)
	case c[keyURL] == "":
		return needing(c, keyURL, func(k connect.Key) bool { return k.Default == "" })
	}
	u, err := web.ParseURL(c[keyURL])
	switch {
	case err != nil:
		return connect.Problemf(keyURL, "%v", err)
	case u.User != nil:
		return connect.Problemf(keyURL, "has credentials in it, which everybody would see: give them in %[1]susername and %[1]spassword", prefix)
	case u.RawQuery != "" || u.Fragment != "":
		return connect.Problemf(keyURL, "takes nothing after the path")
	case u.Scheme == "http":
		problems = needing(c, "an https URL", func(k connect.Key) bool { return strings.HasPrefix(k.Name, prefix+"tls.") })
	}
	for _, p := range web.Validate(c.Below(prefix)) {
		problems = append(problems, connect.Problem{Key: prefix + p.Key, Message: p.Message})
	}
	return problems
}

// needing returns a problem for the first of some settings that is set.
func needing(c connect.Config, what string, some func(connect.Key) bool) []connect.Problem {
	for _, k := range httpKeys() {
		if some(k) && c[k.Name] != "" {
			return connect.Problemf(k.Name, "has no effect without %s: give that too, or leave it out", what)
		}
	}
	return nil
}

// checkedTopics returns whether the schema IDs in a topic's records must mean the same here.
func checkedTopics(env *site.Env) func(topic string) bool {
	unchecked, err := new(pattern.Budget).Whole(env.Task.Config[keyUnchecked]) // Validate reports the error
	return func(topic string) bool {
		// The binary rows of a query's internal topics can look like any ID.
		return env.HasTopic(topic) && !site.IsOfQuery(topic) && (err != nil || !unchecked.MatchString(topic))
	}
}

// Owns reports whether this package writes a topic of this cluster, so that it must not be mirrored.
func Owns(c connect.Config, topic string) bool { return topic == registryTopic && c.Bool(keyEnabled) }
