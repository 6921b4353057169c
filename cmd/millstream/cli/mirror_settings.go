package cli

// The settings of a mirror come from a Kafka client's properties, from options, and from KEY=VALUE; a later source wins. No error quotes
// a value, which may be a password.

import (
	"cmp"
	"context"
	"os"
	"strconv"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/mirror"
)

const (
	keyBrokers = "bootstrap.servers"
	keyServers = "url" // of a mirror of NATS
	keyListed  = "source.topics"
	keyExclude = "source.topics.exclude"

	keyExcludeGroups = "groups.exclude"
)

// exclusionOptions has, by key, the options that add to a setting.
var exclusionOptions = map[string]string{keyExclude: "exclude", keyExcludeGroups: "exclude-groups"}

// mirrorKeys maps the options whose value is that of a setting to its key.
var mirrorKeys = map[string]string{
	"topics": "source.topics.regex", "exclude": keyExclude, "groups": "groups.regex", "registry": "source.registry.url",
	"acls": "sync.acls.enabled", "quotas": "sync.quotas.enabled", "tasks": "tasks.max", "exclude-groups": keyExcludeGroups,
}

func mirrorSettingFlags() []urfave.Flag {
	return []urfave.Flag{
		&urfave.StringFlag{Name: "from", Usage: "the source, as `kafka://HOST:PORT`, nats://HOST:PORT or tls://HOST:PORT; several with commas"},
		&urfave.StringFlag{Name: "command-config", Usage: "`FILE` with the TLS and SASL properties of a Kafka client of the source"},
		&urfave.StringSliceFlag{Name: "set-file", Usage: "take a setting from a local file, as `KEY=FILE`"},
		&urfave.StringFlag{Name: "rate", Usage: "fetch at most `SIZE` per second from the source, such as 50MiB; 0 is no limit"},
		&urfave.IntFlag{Name: "tasks", Usage: "share the partitions among `N` tasks", DefaultText: "1"},
		&urfave.StringFlag{Name: "topics", Usage: "only the topics whose whole name matches `REGEX`"},
		&urfave.StringFlag{Name: "exclude", Usage: "not the topics that match `REGEX`, nor those excluded before; empty: only internal ones"},
		&urfave.StringFlag{Name: "groups", Usage: "only the offsets of the groups that match `REGEX`"},
		&urfave.StringFlag{Name: "exclude-groups", Usage: "not the groups that match `REGEX`, nor those excluded before; empty: the default"},
		&urfave.StringFlag{Name: "registry", Usage: "copy the schemas from the registry at `URL`"},
		&urfave.BoolFlag{Name: "acls", Usage: "also copy ACLs"},
		&urfave.BoolFlag{Name: "quotas", Usage: "also copy client quotas"},
	}
}

// mirrorSettings returns the settings that a command line gives. nil removes one.
func (s *shell) mirrorSettings(c *urfave.Context, words []string) (map[string]*string, error) {
	all := map[string]*string{}
	set := func(key, v string) {
		if all[key] = &v; v == "" {
			all[key] = nil
		}
	}
	if err := cmp.Or(s.takeClientProperties(c, set), takeMirrorOptions(c, set)); err != nil {
		return nil, err
	}
	for _, pair := range c.StringSlice("set-file") {
		key, file, _ := strings.Cut(pair, "=")
		if key == "" || file == "" {
			return nil, usage("--set-file takes KEY=FILE").hint("--set-file password=source.password")
		}
		text, err := s.readWhole(file, "the setting "+key, "${file:NAME}, which the nodes read")
		if text = strings.TrimRight(text, "\r\n"); err != nil || text == "" {
			return nil, cmp.Or[error](err, cannotRead(file, "the setting "+key).because("it is empty"))
		}
		set(key, text)
	}
	for i, word := range words {
		key, v, ok := strings.Cut(word, "=")
		if !ok || key == "" {
			return nil, usage("word %d after the mirror's name is not KEY=VALUE", i+1).hint("--topics REGEX chooses topics")
		}
		set(key, v)
	}
	return all, nil
}

func (s *shell) takeClientProperties(c *urfave.Context, set func(key, v string)) error {
	const what = "the properties of a Kafka client"
	file := c.String("command-config")
	if file == "" {
		return nil
	}
	text, err := s.readWhole(file, what, "the file that kafka-topics.sh takes as --command-config")
	if err != nil {
		return err
	}
	tree, err := propertyTree(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text))
	if err != nil {
		return cannotRead(file, what).because("%v", err)
	}
	properties := map[string]string{}
	for key, v := range tree.(map[string]any) {
		properties[key] = v.(string)
	}
	if properties, err = mirror.ReadClientFiles(properties, os.ReadFile); err != nil {
		return fail(exitFailure, "a mirror cannot use "+file).because("%v", err)
	}
	settings, problems := mirror.ClientSettings(properties)
	if len(problems) > 0 {
		return fail(exitFailure, "a mirror cannot use "+file).because("%s", strings.Join(problems, "; "))
	}
	for key, v := range settings {
		set(key, v)
	}
	return nil
}

func takeMirrorOptions(c *urfave.Context, set func(key, v string)) error {
	for option, key := range mirrorKeys {
		if c.IsSet(option) {
			set(key, c.String(option))
		}
	}
	if c.IsSet("topics") {
		set(keyListed, "") // a list from earlier settings would exclude the pattern
	}
	// An unset shell variable must not select everything.
	if c.IsSet("topics") && c.String("topics") == "" || c.IsSet("groups") && c.String("groups") == "" {
		return usage("--topics or --groups is empty").hint("'.*' for all; --exclude-groups '.*' for no groups")
	}
	if c.IsSet("rate") {
		var rate int64
		if err := takeRate(&rate, c.String("rate")); err != nil {
			return usage("--rate %v", err)
		}
		set("max.bytes.per.second", strconv.FormatInt(rate, 10))
	}
	if !c.IsSet("from") {
		return nil
	}
	return takeSource(c, set)
}

func takeSource(c *urfave.Context, set func(key, v string)) error {
	from := commaList(c.String("from"))
	if len(from) > 0 && (strings.HasPrefix(from[0], "nats://") || strings.HasPrefix(from[0], "tls://")) {
		if strings.Contains(c.String("from"), "@") {
			return usage("--from has credentials, which everybody would see").
				hint("username=NAME --set-file password=FILE, or --set-file with token=FILE or credentials=FILE")
		}
		for _, option := range []string{"command-config", "registry", "acls", "quotas"} {
			if c.IsSet(option) {
				return usage("--%s is not for a mirror of NATS", option).hint("`millstream connect plugins %s` lists its settings", mirror.NATSPlugin)
			}
		}
		set(keyServers, strings.Join(from, ","))
		return nil
	}
	var brokers []string
	for _, broker := range from {
		brokers = append(brokers, strings.TrimSuffix(strings.TrimPrefix(broker, "kafka://"), "/"))
	}
	if len(brokers) == 0 || strings.ContainsAny(strings.Join(brokers, ","), "/@?") {
		return usage("--from takes kafka://HOST:PORT or nats://HOST:PORT, or several with commas").
			hint("for a Millstream cluster, its Kafka listener; for TLS and credentials, --command-config")
	}
	set(keyBrokers, strings.Join(brokers, ","))
	return nil
}

// extendExclusion makes --exclude and --exclude-groups add to what a mirror excludes already, which by default is the source's internal
// topics and groups. was has the settings of an existing mirror.
func (s *shell) extendExclusion(c *urfave.Context, what string, was map[string]string, settings map[string]*string) error {
	extends := func(key string) bool { return isExtended(c, key) && settings[key] != nil }
	if !extends(keyExclude) && !extends(keyExcludeGroups) {
		return nil
	}
	if listed, changed := settings[keyListed]; extends(keyExclude) && (listed != nil || !changed && was[keyListed] != "") {
		return usage("--exclude has no effect on the topics that %s lists", keyListed).
			hint("take the topics out of that list, or choose them with --topics REGEX")
	}
	return s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) error {
		keys, err := cl.Keys(ctx, cmp.Or(was["connector.class"], mirrorPlugin(settings)))
		for _, k := range keys {
			if before := cmp.Or(was[k.Name], *cmp.Or(k.DefaultValue, new(""))); extends(k.Name) && before != "" {
				settings[k.Name] = new(eitherPattern(before, *settings[k.Name]))
			}
		}
		return err
	})
}

// mirrorPlugin returns the connector.class for the source of a new mirror.
func mirrorPlugin(settings map[string]*string) string {
	if settings[keyServers] != nil {
		return mirror.NATSPlugin
	}
	return mirror.Plugin
}

func isExtended(c *urfave.Context, key string) bool {
	return exclusionOptions[key] != "" && c.String(exclusionOptions[key]) != ""
}

// eitherPattern joins two regular expressions. Repeating it with the same second one changes nothing.
func eitherPattern(first, second string) string {
	if strings.HasSuffix("|"+first, "|"+second) {
		return first
	}
	if hasFlags := strings.Contains(first, "(?"); hasFlags { // they would apply to the second too
		first = "(" + first + ")"
	}
	return first + "|" + second
}
