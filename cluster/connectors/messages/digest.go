package messages

import "github.com/millstream-io/millstream/topology/connect"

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

// IncludedDigest returns a record's digest if the setting of DigestKey asks for it, and else "".
func IncludedDigest(c connect.Config, r *connect.Record) string {
	if !c.Bool(keyDigest) {
		return ""
	}
	return r.Digest
}
