package messages

import (
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

// DigestHeader carries connect.Record.Digest in protocols that have headers.
const DigestHeader = "Millstream-Digest"

const keyDigest = "include.digest"

// DigestKey is the setting that adds connect.Record.Digest to something whose form receivers rely on.
func DigestKey(to string) connect.Key {
	return connect.Key{
		Name: keyDigest, Type: connect.Bool, Default: "false",
		Doc: "add to " + to + " a digest, which tells records with one offset apart after a start from an older snapshot",
	}
}

// WarnWithoutDigest is a connect.Plugin.Warn for a sink whose receiver may deduplicate by id, which consists of offsets. Neither the
// sink nor the node can notice that such a receiver drops a new record, so the warning stays until the user sets DigestKey either way.
func WarnWithoutDigest(given connect.Config, id string) []connect.Problem {
	if given[keyDigest] != "" {
		return nil
	}
	return connect.Problemf(keyDigest, "is not set: a receiver that deduplicates by %s would drop new records if the cluster were started "+
		"from a disk snapshot without `recover --older-copy`. Set it to true, or to false if the receiver does not", id)
}

// WantsDigest reports whether the setting of DigestKey is true, in settings as the user gave them.
func WantsDigest(given connect.Config) bool {
	return strings.EqualFold(strings.TrimSpace(given[keyDigest]), "true")
}

// IncludedDigest returns a record's digest if the setting of DigestKey asks for it, and else "".
func IncludedDigest(c connect.Config, r *connect.Record) string {
	if !c.Bool(keyDigest) {
		return ""
	}
	return r.Digest
}
