//go:build node || integration

package cli

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/tests/reference"
)

const referenceFolder = "../../../docs/reference/"

// Goal: the reference has every setting of nodes, topics and groups as the code has it. Method: generate the page, and compare.
func TestReferenceOfSettings(t *testing.T) {
	p := reference.New("Settings", "the tables in cmd/millstream/cli/settings*.go and partition/config")
	p.Paragraph(`This page lists the settings of [nodes](#node-settings), [topics](#topic-settings) and [groups](#group-settings), and the
[cluster-wide defaults](#cluster-wide-defaults). Connectors have [their own page](connectors.md).`)
	writeNodeSettings(t, p)
	writeTopicSettings(p)
	writeGroupSettings(p)
	writeClusterDefaults(p)
	p.Keep(t, referenceFolder+"settings.md")
}

// settingSections title the groups of `server --help`, and link to the pages that explain them.
var settingSections = map[string]struct{ title, more string }{
	"OPTIONS": {"General", "See [Operating](../operate/operating.md) and [Logs and metrics](../operate/logs-and-metrics.md)."},
	"CLUSTER": {"Cluster", "See [Running a cluster](../operate/cluster.md)."},
	"LISTENERS": {"Listeners", "See [Operating](../operate/operating.md). Use the same names in `kafka.listeners` on all nodes: a client " +
		"receives the addresses of the listener to which it has connected."},
	"NATS OVER WEBSOCKET":             {"NATS over WebSocket", "See [NATS](../clients/nats.md)."},
	"SECURITY":                        {"Security", "See [Security](../operate/security.md)."},
	"OAUTH":                           {"OAuth", "See [Security](../operate/security.md)."},
	"TOPICS, GROUPS AND TRANSACTIONS": {"Topics, groups and transactions", ""},
	"STORAGE":                         {"Storage", "See [Operating](../operate/operating.md)."},
	"TIERED STORAGE":                  {"Tiered storage", "See [Tiered storage](../operate/tiered-storage.md)."},
	"S3":                              {"S3", "See [Object stores](../operate/object-stores.md)."},
	"BACKUPS":                         {"Backups", "See [Backups](../operate/backups.md)."},
	"STREAM TASKS":                    {"Stream tasks", "See [Memory](../operate/memory.md)."},
	"SQL":                             {"SQL", "See [SQL](../sql/overview.md)."},
	"CONNECTORS":                      {"Connectors", "See [what connectors may reach](../operate/operating.md#what-connectors-may-reach)."},
}

const fileIsReloaded = "the file is read again when it changes"

// changesAtRunTime has what can change about a setting without a restart. The TLS settings of one listener count as those of all.
var changesAtRunTime = map[string]string{
	"tls.cert": fileIsReloaded, "tls.key": fileIsReloaded, "tls.client_ca": fileIsReloaded,
	"link.secret_file": fileIsReloaded, keyFileKey: fileIsReloaded,
	"log.level": "[with Kafka's tools](../operate/logs-and-metrics.md), until the node stops",
}

func writeNodeSettings(t *testing.T, p *reference.Page) {
	p.Heading(2, "Node settings")
	p.Paragraph("A flag of `millstream server` overrides the environment variable, which overrides the key in " +
		"the YAML file (`--config FILE`\n" +
		"or `MILLSTREAM_CONFIG`). Keys may be nested or written with dots. A change needs a restart, except where a table has the column\n" +
		"\"at run time\".")
	byFlag := map[string]setting{}
	for _, k := range settings {
		byFlag[k.flag()] = k
	}
	unused := maps.Clone(changesAtRunTime)
	for _, s := range optionSections("millstream server", settingFlags()) {
		var rows [][]string
		for _, f := range s.flags {
			if k, ok := byFlag[f.Names()[0]]; ok {
				rows = append(rows, nodeSettingRow(k))
				delete(unused, k.key)
			}
		}
		section, ok := settingSections[s.heading]
		if !ok {
			t.Errorf("settingSections lacks %s", s.heading)
		}
		p.Heading(3, section.title)
		p.Paragraph(section.more)
		p.Table("key, flag and variable, default, meaning, at run time", rows)
	}
	if len(unused) > 0 {
		t.Errorf("these are no settings: %v", unused)
	}
}

func nodeSettingRow(k setting) []string {
	meaning, atRunTime := reference.Text(k.help), changesAtRunTime[k.key]
	if listener, shared, _ := strings.Cut(k.key, "."); k.rare() {
		meaning, atRunTime = "`"+shared+"` for the "+listener+" listener alone", changesAtRunTime[shared]
		if shared == "tls.off" {
			meaning = "turns TLS off for the " + listener + " listener"
		}
	}
	if slices.Contains(shareKeys, k.key) {
		meaning += "; unless it is set, it [follows the node's memory](../operate/memory.md)"
	}
	return []string{reference.Code(k.key), reference.Code("--"+k.flag(), k.env()), reference.Code(k.value), meaning, atRunTime}
}

func entryRow(e config.Entry) []string {
	value := reference.Code(e.Default)
	if e.Default == "9223372036854775807" {
		value = "unlimited"
	}
	return []string{reference.Code(e.Key), value, reference.Text(config.Values(e.Key)), reference.Text(e.Doc)}
}

func writeTopicSettings(p *reference.Page) {
	p.Heading(2, "Topic settings")
	p.Paragraph("Set these with `--config KEY=VALUE` of `millstream topic create` or `topic alter`, or with " +
		"Kafka's tools. They change without a\n" +
		"restart. A value that Millstream cannot honour is rejected with the reason. `compaction.keep.per.key`, `flush.policy` and\n" +
		"`stream.config` are Millstream's own; the other keys have the names of Kafka or Confluent.")
	var effective, ignored [][]string
	for _, e := range config.Describe(config.Stored(nil)) {
		if config.Ignored(e.Key) {
			ignored = append(ignored, entryRow(e))
		} else {
			effective = append(effective, entryRow(e))
		}
	}
	p.Table("key, default, values, meaning", effective)
	p.Heading(3, "Topic settings without effect")
	p.Table("key, default, values, reason", ignored)
}

func writeGroupSettings(p *reference.Page) {
	p.Heading(2, "Group settings")
	p.Paragraph("These apply to groups with the consumer protocol and to share groups; the members of a classic " +
		"group bring their own. Set them\n" +
		"with `millstream group config NAME`, the console, or `kafka-configs.sh --entity-type groups`. They change without a restart. A group\n" +
		"need not exist yet, and its settings outlive it.")
	var rows [][]string
	for _, e := range config.DescribeGroup(config.DefaultGroup()) {
		rows = append(rows, entryRow(e))
	}
	p.Table("key, default, values, meaning", rows)
}

func writeClusterDefaults(p *reference.Page) {
	p.Heading(2, "Cluster-wide defaults")
	p.Paragraph("Set these with `millstream cluster config`, or `kafka-configs.sh --entity-type brokers " +
		"--entity-default`. They apply at once, also\n" +
		"to existing topics and groups that have no value of their own, so a shorter retention deletes records.\n" +
		"[Some topics are exempt](../clients/kafka.md#broker-settings).")
	keys := config.Keys()
	for _, e := range config.DescribeGroup(config.DefaultGroup()) {
		keys = append(keys, e.Key)
	}
	var rows [][]string
	for _, e := range config.DescribeCluster(config.Cluster{}) {
		of := slices.IndexFunc(keys, func(key string) bool { return config.BrokerKeyOf(key) == e.Key })
		rows = append(rows, []string{reference.Code(e.Key), reference.Code(keys[of])})
	}
	p.Table("key, is the default of", rows)
}
