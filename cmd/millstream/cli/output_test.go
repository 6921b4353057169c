//go:build node || integration

package cli

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/goccy/go-yaml"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
)

// Goal: a name that a client has chosen can neither forge a line or a column nor steer the terminal. Method: a transaction and
// a group under such a name, in every command that shows them.
func TestNamesOfClientsAreQuoted(t *testing.T) {
	const name = "a\nforged\tb\x1b[2J\u009b\u202e"
	env := memberWith(t, 1, "t")
	cl, err := remote.Dial(t.Context(), strings.TrimPrefix(env[0], "MILLSTREAM_ADDR="))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cl.Close() }()
	if err := cl.SetGroupOffsets(t.Context(), name, client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "t"}}); err != nil {
		t.Fatal(err)
	}
	_ = cl.Transact(t.Context(), name, func(tx *client.Tx) error { // it is aborted under the producer
		if _, err := tx.Produce(t.Context(), client.Record{Topic: "t"}); err != nil {
			t.Fatal(err)
		}
		for _, line := range []string{
			"txn ls", "txn ls --output name", "txn describe NAME", "txn abort NAME --dry-run", "txn abort NAME --yes",
			"group ls", "group ls --output name", "group describe NAME", "group delete NAME --dry-run", "group delete NAME --yes",
		} {
			words := strings.Fields(line)
			if len(words) > 2 && words[2] == "NAME" {
				words[2] = name
			}
			if o := commandLine(t, "", env, words...).must(t, 0); !strings.Contains(o.stdout, strconv.Quote(name)) || steers(o.stdout) {
				t.Errorf("%s printed %q", line, o.stdout)
			}
			for _, command := range []string{"txn", "group"} {
				if line == "txn ls" && commandLine(t, "", env, "__complete", command, "describe", "").stdout != "" {
					t.Errorf("%s completes to a name that the shell would take apart", command)
				}
			}
		}
		return nil
	})
}

func steers(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && r != '\t' && !unicode.IsGraphic(r) })
}

// Goal: JSON and YAML keep any name as it is, and steer no terminal either; nor does an error. Method: each is read back.
func TestFormsKeepNames(t *testing.T) {
	for _, name := range []string{"a\x1b[2J", "a\u009b2J", "a\x7f", "a\u202eb", "a\rb", "a\nb: c", "a\tb", "a\n\x1bb", "größe"} {
		for _, form := range []string{"json", "yaml"} {
			var out strings.Builder
			s := &shell{Process: Process{Stdout: &out}}
			var back []txnRow
			err := s.show(form, listing{value: []txnRow{{ID: name}}})
			if err == nil {
				err = yaml.Unmarshal([]byte(out.String()), &back)
			}
			if err != nil || len(back) != 1 || back[0].ID != name || steers(out.String()) {
				t.Errorf("%q as %s: %q, %v", name, form, out.String(), err)
			}
		}
		var out strings.Builder
		s := &shell{Process: Process{Stderr: &out}}
		s.report(t.Context(), fail(exitFailure, fmt.Sprint("no ", name)).because("%s", name).hint("%s", name))
		if steers(out.String()) || strings.Count(out.String(), "\n") != 3 {
			t.Errorf("%q in an error: %q", name, out.String())
		}
	}
}
