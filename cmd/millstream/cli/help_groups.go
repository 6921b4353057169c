package cli

import (
	"path"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"
)

// maxUngrouped is the most options that a command has without groups.
const maxUngrouped = 10

// optionGroup is a heading of help, and the options below it: names or patterns such as s3-*, with spaces between them.
type optionGroup struct{ heading, names string }

func (g optionGroup) has(f urfave.Flag) bool {
	return slices.ContainsFunc(strings.Fields(g.names), func(pattern string) bool {
		matches, _ := path.Match(pattern, f.Names()[0]) // a test checks the patterns
		return matches
	})
}

var (
	s3Group    = optionGroup{"S3", "s3-*"}
	loginGroup = optionGroup{"TLS AND AUTHENTICATION", "tls tls-* user password-file token-file mechanism"}

	// nodeGroups are for the commands that run a node.
	nodeGroups = []optionGroup{
		{"CLUSTER", "join link-* rack"},
		{"LISTENERS", "listen kafka kafka-* grpc grpc-* nats nats-listen nats-advertise nats-tls-* postgres postgres-* http http-*"},
		{"NATS OVER WEBSOCKET", "nats-websocket*"},
		{"SECURITY", "insecure secure secure-dir tls-* security-*"},
		{"OAUTH", "oauth-*"},
		{"TOPICS, GROUPS AND TRANSACTIONS", "topics-* groups-* transactions-*"},
		{"STORAGE", "storage-*"},
		{"TIERED STORAGE", "object-store-*"},
		s3Group,
		{"BACKUPS", "backup-*"},
		{"STREAM TASKS", "tasks-*"},
		{"SQL", "sql-*"},
		{"CONNECTORS", "connect-*"},
	}

	// clientGroups are for all other commands, after those of commandGroups.
	clientGroups = []optionGroup{s3Group, {"CONNECTION", "addr brokers kafka grpc http nats context timeout"}, loginGroup}

	// commandGroups has the further groups of single commands.
	commandGroups = map[string][]optionGroup{
		"produce": {
			{"INPUT", "format input encoding null empty-as-null file"},
			{"DELIVERY", "delay ttl rate partition keep-partition acks compression"},
		},
		"backup restore": {
			{"RESTORING A CLUSTER", "data nodes node cluster-id object-store-url exclude"},
			{"RESTORING ONE TOPIC", "topic as groups"},
		},
		"mirror add":    {mirrorCopyGroup},
		"mirror alter":  {mirrorCopyGroup},
		"bench produce": {benchRecordsGroup},
		"bench e2e":     {benchRecordsGroup},
	}
	benchRecordsGroup = optionGroup{"RECORDS", "size text partitions in-flight acks compression"}
	mirrorCopyGroup   = optionGroup{"WHAT IS COPIED", "topics exclude groups registry acls quotas"}
)

// optionSection is the options that help lists under one heading. It may have none.
type optionSection struct {
	heading string
	flags   []urfave.Flag
}

// optionSections divides the options of a command, such as "millstream topic create". Each goes to the first group that has it, and the
// rest comes first, under OPTIONS. A command with few options has only that heading.
func optionSections(command string, flags []urfave.Flag) []optionSection {
	var groups []optionGroup
	if len(flags) > maxUngrouped {
		groups = groupsOfCommand(strings.TrimPrefix(command, "millstream "))
	}
	sections := []optionSection{{heading: "OPTIONS"}}
	for _, g := range groups {
		sections = append(sections, optionSection{heading: g.heading})
	}
	for _, f := range flags {
		at := 1 + slices.IndexFunc(groups, func(g optionGroup) bool { return g.has(f) })
		sections[at].flags = append(sections[at].flags, f)
	}
	return sections
}

func groupsOfCommand(command string) []optionGroup {
	if first, _, _ := strings.Cut(command, " "); first == "dev" || first == "server" {
		return nodeGroups
	}
	return slices.Concat(commandGroups[command], clientGroups)
}
