//go:build integration

package foreign

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// converted are random structs as a format writes them, each for a topic of its own.
func converted(t *testing.T, formats []connect.Format, name string) (all [][]byte) {
	f := formats[slices.IndexFunc(formats, func(f connect.Format) bool { return f.Name == name })]
	settings, _ := connect.Settle(f.Keys, nil)
	c, _ := f.New(settings, false)
	for r := rand.New(rand.NewPCG(9, 10)); len(all) < 150; {
		if s := connecttest.RandomSchema(r, 3); s.Type == data.TypeStruct && !s.Optional {
			b, err := c.Append(nil, fmt.Sprint(name, len(all)), data.Value{Schema: s, Tree: connecttest.RandomTree(r, s)})
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, b)
		}
	}
	return all
}

func fileOfLines(t *testing.T, lines [][]byte) string {
	path := filepath.Join(t.TempDir(), "lines")
	if err := os.WriteFile(path, bytes.Join(lines, []byte("\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

var largeFloat = regexp.MustCompile(`\d\.\d+E\d+`)

// rounded cuts large floats to 32 bits: before version 19, Java prints more digits of some than they need.
func rounded(line []byte) []byte {
	return largeFloat.ReplaceAllFunc(line, func(number []byte) []byte {
		f, _ := strconv.ParseFloat(string(number), 32)
		return strconv.AppendFloat(nil, f, 'E', -1, 32)
	})
}

// Goal: an envelope is what Kafka's JsonConverter reads and writes. Method: that converter reads random ones and writes them again.
// It orders a map in its own way, and escapes what is beyond 16 bits.
func TestEnvelopesAreKafkas(t *testing.T) {
	java, jars := program(t, "java"), library(t, "connect", "4.4.0")
	program(t, "javac")
	ours := converted(t, convert.BuiltIn(), "org.apache.kafka.connect.json.JsonConverter")
	ours = slices.DeleteFunc(ours, func(b []byte) bool { return bytes.Contains(b, []byte(`"field":""`)) }) // Kafka has no such name
	c := play(t, "Echo", exec.Command(java, "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(jars, "*"),
		script(t, "java", "converters", "Echo.java"), fileOfLines(t, ours)), nil)
	c.end()
	theirs := c.facts("echo")
	if len(theirs) != len(ours) {
		t.Fatalf("%d lines of %d\n%s", len(theirs), len(ours), c.log())
	}
	for i, line := range theirs {
		want, got := rounded([]byte(strings.ReplaceAll(line, `\uD83D\uDE00`, "😀"))), rounded(ours[i])
		if strings.Contains(line, `"type":"map"`) {
			slices.Sort(want)
			slices.Sort(got)
		}
		if !bytes.Equal(got, want) {
			t.Errorf("ours   %s\ntheirs %s", ours[i], line)
		}
	}
}

// Goal: other libraries read the schemas and records of the converters. Method: fastavro reads random ones and writes the same bytes,
// and jsonschema finds them valid; the last is not.
func TestConvertedRecordsAreReadByPython(t *testing.T) {
	run := python("python", "converters.py")(t, nil)
	r := registered.InMemory(languages.All())
	var lines [][]byte
	for _, name := range []string{"avro", "json-schema"} {
		for _, b := range converted(t, schemaconvert.All(r), name) {
			s, err := r.Schema(t.Context(), schema.ID(binary.BigEndian.Uint32(b[1:])))
			if err != nil {
				t.Fatal(err)
			}
			lines = append(lines, data.AppendJSON(nil, data.Value{Tree: []any{name, s.Text, b[5:]}}))
		}
	}
	c := play(t, "converters.py", run(fileOfLines(t, append(lines, []byte(`["json-schema","false","MQ=="]`)))), nil)
	c.end()
	if bad := c.facts("bad"); len(c.facts("good")) != len(lines) || len(bad) != 1 {
		t.Errorf("the lines %v are not read as they were written", bad)
	}
}
