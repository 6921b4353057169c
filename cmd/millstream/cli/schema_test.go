//go:build node || integration

package cli

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// schemaUser returns what runs `millstream schema` against a new node, wants an exit code, and gives the standard input.
func schemaUser(t *testing.T) func(code int, stdin string, args ...string) outcome {
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), HTTP: "127.0.0.1:0", Schemas: languages.All()})
	return func(code int, stdin string, args ...string) outcome {
		t.Helper()
		if args[0] != "__complete" {
			args = append([]string{"schema"}, args...)
		}
		return commandLine(t, stdin, []string{httpDoor.variable + "=" + m.HTTPAddr()}, args...).must(t, code)
	}
}

func orderSchema(more string) string {
	return `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}` + more + `]}`
}

// Goal: a subject lives through all commands, with the exit codes that scripts need. Method: command lines; their output is golden.
func TestSchemaLife(t *testing.T) {
	do := schemaUser(t)
	var said strings.Builder
	say := func(code int, stdin string, args ...string) {
		t.Helper()
		o := do(code, stdin, args...)
		said.WriteString("$ " + strings.Join(args, " ") + "\n" + o.stdout + o.stderr)
	}
	wider := orderSchema(`,{"name":"currency","type":"string"}`)
	say(0, orderSchema(""), "register", "orders-key", "-")
	say(exitNotFound, "", "diff", "orders-key")
	say(exitConflict, wider, "check", "orders-key", "-")
	say(exitConflict, wider, "register", "orders-key", "-")
	say(exitUsage, "", "compat", "forward")
	say(0, "", "compat", "orders-key", "--set", "forward-transitive")
	say(0, wider, "check", "orders-key", "-")
	say(0, wider, "register", "orders-key", "-", "--output", "json")
	say(0, "", "compat", "orders-key", "--set", "default")
	say(0, "", "diff", "orders-key")
	say(0, `["null","Order"]`, "register", "maybe", "-", "--ref", "Order=orders-key:1")
	say(0, "", "get", "maybe", "--output", "yaml")
	say(0, "", "get", "--id", "3")
	say(exitConflict, "", "delete", "orders-key")
	say(exitConflict, "", "delete", "maybe", "--permanent")
	say(0, "", "delete", "maybe", "latest")
	say(exitNotFound, "", "get", "maybe")
	say(0, "", "ls", "--deleted")
	say(0, "", "ls", "may", "--deleted", "--output", "json")
	say(0, "", "get", "orders-key", "1", "--output", "json")
	say(0, "", "delete", "maybe", "--permanent")
	say(0, "", "adopt")
	say(0, "", "__complete", "schema", "get", "or")
	golden(t, "schema_life.txt", said.String())
}

// Goal: files as people save them are the same schema, of the right type, or are rejected with the cause. Method: one of each.
func TestSchemaFiles(t *testing.T) {
	do, dir := schemaUser(t), t.TempDir()
	file := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	wide := func(text string) (b string) {
		for _, c := range utf16.Encode([]rune(text)) {
			b += string([]byte{byte(c), byte(c >> 8)})
		}
		return b
	}
	for kind, text := range map[string]string{
		"AVRO":     "{\"type\": \"enum\", \"name\": \"e\",\n\"doc\": \"é\", \"symbols\": [\"a\"]}\n",
		"JSON":     "{\"type\": \"object\",\n\"title\": \"é\"}\n",
		"PROTOBUF": "// é\nsyntax = \"proto3\";\nmessage M {}\n",
	} {
		for _, saved := range []string{text, "\ufeff" + text, strings.ReplaceAll(text, "\n", "\r\n"), wide("\ufeff" + text), "\n\n" + text} {
			if o := do(0, "", "register", kind, file("a schema.txt", saved)); !strings.Contains(o.stdout, kind+"\t1\t") ||
				!strings.HasSuffix(o.stdout, kind+"\n") {
				t.Errorf("%q: %s", saved, o.stdout)
			}
		}
		do(exitFailure, "", "register", kind, file("latin", strings.ReplaceAll(text, "é", "\xe9"))).says(t, "UTF-8")
		do(exitFailure, "", "register", kind, file("wide", wide(text))).says(t, "save it as UTF-8")
	}
	do(exitUsage, `{"type":"string"}`, "register", "s", "-").says(t, "--type")
	do(exitUsage, "// JSON has no comments\n"+orderSchema(""), "register", "s", "-").says(t, "--type")
	do(0, "", "register", "s", file("s.AVSC", `{"type":"string"}`))
	do(exitFailure, " \n", "register", "s", "-").says(t, "empty")
	do(exitFailure, "{\n,", "register", "s", "-").says(t, "2:1")
	do(exitNotFound, "", "register", "s", filepath.Join(dir, "none")).says(t, "none")
	do(exitFailure, "", "register", "s", dir).says(t, "directory")
}

// Goal: the lines of a difference give both texts back, and as few as possible are marked where that is plain. Method: random lines.
func TestLineDiff(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	lines := func() (some []string) {
		for range rng.IntN(12) {
			some = append(some, string(rune('a'+rng.IntN(4))))
		}
		return some
	}
	for range 2000 {
		a, b := lines(), lines()
		sides := map[byte][]string{}
		for _, line := range lineDiff(a, b) {
			for _, side := range []byte("-+") {
				if line[0] == side || line[0] == ' ' {
					sides[side] = append(sides[side], line[2:])
				}
			}
		}
		part := slices.DeleteFunc(slices.Clone(a), func(string) bool { return rng.IntN(3) == 0 })
		if !slices.Equal(sides['-'], a) || !slices.Equal(sides['+'], b) || len(lineDiff(a, part)) != len(a) {
			t.Fatalf("%q, %q, %q: %q", a, b, part, lineDiff(a, b))
		}
	}
}
