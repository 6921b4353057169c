//go:build node || integration

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/access"
)

// Goal: users, ACLs and quotas are made, shown and removed, in words that stay the same. Method: a session with a node without
// authentication, against a golden file.
func TestAccessCommands(t *testing.T) {
	t.Parallel()
	env := memberWith(t, 1, "orders")
	var said strings.Builder
	for line := range strings.Lines(`user add alice
user add alice
user passwd alice
user passwd bob
user add admin
user ls --output json
user whoami --output json
acl allow alice producer topic orders --transactional-id tx
acl allow User:alice consumer orders --group billing
acl allow * describe cluster
acl allow bob read,write topic * --prefix --host ::ffff:192.0.2.7
acl allow bob read topic logs-*
acl allow bob read subject *
acl allow --prefix -- -x read topic -y
acl rm -- -x read topic -y
acl rm --prefix -- -x read topic -y
acl deny alice all topic ord --prefix
acl ls
acl ls --name orders --deny --output json
acl ls * --output name
acl why alice write orders
acl rm alice all topic ord
acl rm alice all topic ord --prefix --deny
acl why alice write orders --output json
acl why bob alter cluster
acl rm alice create,delete topic orders
__complete acl allow a
__complete acl allow alice pro
__complete acl rm alice read topic o
__complete quota set default-
user rm alice
user rm alice
quota set user alice --produce 10MB --consume 1.5MiB
quota set default-user client-id app --request-time 50%
quota rm user alice --produce
quota ls
quota ls --output json
quota rm client-id app default-user
quota rm client-id app`) {
		o := commandLine(t, marker+"\n", env, strings.Fields(line)...)
		fmt.Fprintf(&said, "$ %s\n%s%sexit %d\n\n", strings.TrimSpace(line), o.stdout, o.stderr, o.code)
	}
	golden(t, "access.txt", said.String())
	if o := commandLine(t, "", env, "user", "add", "carol").must(t, 0); len(strings.Fields(o.stdout)) != 1 || len(o.stdout) < 20 {
		t.Errorf("a password that is made up is not alone on standard output: %q", o.stdout)
	}
	commandLine(t, "\n", env, "user", "add", "dave").must(t, exitUsage).says(t, "no password")
}

// Goal and method: as TestUsage, for logins, users, ACLs and quotas.
func TestUsageOfAccess(t *testing.T) {
	t.Parallel()
	refusals(t, []refusal{
		{"topic ls --password x", 2, []string{"--password-file FILE"}},
		{"topic ls --user a --token-file t", 2, []string{"exclude each other"}},
		{"topic ls --tls-key k", 2, []string{"--tls-cert"}},
		{"topic ls --password-file p", 2, []string{"without a user"}},
		{"topic ls --tls-ca acl_test.go", 2, []string{"is not PEM"}},
		{"context add c --grpc a:1 --tls-ca missing.pem", 3, []string{"missing.pem"}},
		{"bench produce --mechanism md5", 2, []string{"scram-sha-512"}},
		{"user add", 2, []string{"takes one NAME"}},
		{"user add a --generate --new-password-file f", 2, []string{"exclude each other"}},
		{"acl allow alice read", 2, []string{"USER OPERATION KIND NAME"}},
		{"acl allow alice read topic", 2, []string{"name of the topic is missing"}},
		{"acl allow alice read topic a.go b.go", 2, []string{"a * needs quotes"}},
		{"acl allow alice raed topic t", 2, []string{`"raed" is no operation`, "read, write"}},
		{"acl allow alice read topik t", 2, []string{"no kind of resource"}},
		{"acl allow alice write group g", 2, []string{"nobody can write a group"}},
		{"acl allow alice alter cluster c", 2, []string{"has no name"}},
		{"acl allow alice consumer topic t", 2, []string{"--group NAME"}},
		{"acl allow alice read topic t --group g", 2, []string{"goes with the word consumer"}},
		{"acl deny alice read topic t --host 192.0.2.0/24", 2, []string{"not an IP address"}},
		{"acl why alice read,write t", 2, []string{"one operation"}},
		{"acl ls --kind table", 2, []string{"no kind of resource"}},
		{"quota set --user alice --produce 1MB", 2, []string{"`user NAME`", "is for authentication"}},
		{"quota set user alice", 2, []string{"takes a limit"}},
		{"quota set user alice --produce 0", 2, []string{"is no limit"}},
		{"quota set user a user b --produce 1", 2, []string{"one user"}},
		{"quota rm user", 2, []string{"is missing"}},
		{"secure client dir ../alice", 2, []string{"not a valid name"}},
		{"dev --secure --nodes 3", 2, []string{"one node"}},
		{"server check-config --data d --secure-dir s", 2, []string{"secure is off"}},
	})
}

// Goal: sizes are read as people write them, and what is printed reads back. Method: a table, and the multiples of each unit.
func TestLimits(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]float64{
		"1000": 1000, "10MB": 1e7, "10mb": 1e7, "10M": 1e7, "1.5 KiB/s": 1536, "1Gi": 1 << 30,
		"10Mb": 0, "0.1": 0, "-1": 0, "1e3": 0, "1,5MB": 0, "NaN": 0, "50%": 0, "": 0,
	} {
		if got, ok := parseLimit(access.ProduceBytes, text); ok != (want > 0) || ok && got != want {
			t.Errorf("%q is %v, %v; want %v", text, got, ok, want)
		}
	}
	for _, u := range byteUnits {
		for n := u.bytes; n < 2000*u.bytes; n += 37 * u.bytes {
			if got, _ := parseLimit(access.FetchBytes, limitWords(access.FetchBytes, n)); got != n {
				t.Errorf("%v is printed as %s", n, limitWords(access.FetchBytes, n))
			}
		}
	}
}
