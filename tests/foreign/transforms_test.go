//go:build integration

package foreign

import (
	"bytes"
	"compress/gzip"
	"errors"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

var rewrite = flag.Bool("rewrite", false, "write the records and what Kafka's transforms make of them anew")

// Goal: what the tests of topology/connect/transform expect is what Kafka's own transforms give. Method: make the records again,
// have Expected.java run every chain on them, and compare both with the committed files.
func TestTransformsExpected(t *testing.T) {
	java, jars := program(t, "java"), filepath.Join(library(t, "connect", "4.4.0"), "*")
	program(t, "javac")
	t.Parallel()
	folder := filepath.Join(harness.Root(), "topology", "connect", "transform", "testdata")
	records, err := sampleRecords()
	if err != nil {
		t.Fatal(err)
	}
	var said bytes.Buffer
	cmd := exec.CommandContext(t.Context(), java, "-XX:TieredStopAtLevel=1", "-Xmx512m", "-XX:+UseSerialGC",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", jars, script(t, "java", "transforms", "Expected.java"),
		filepath.Join(folder, "chains.txt"))
	cmd.Stdin, cmd.Stderr = bytes.NewReader(records), &said
	expected, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &said)
	}
	for name, made := range map[string][]byte{"records.jsonl.gz": records, "kafka.txt.gz": expected} {
		path := filepath.Join(folder, name)
		if *rewrite {
			if err := writeZipped(path, made); err != nil {
				t.Fatal(err)
			}
		}
		if committed, err := readZipped(path); err != nil || !bytes.Equal(committed, made) {
			t.Errorf("%s is not what is made now (%v): -args -rewrite writes it anew", name, err)
		}
	}
}

func writeZipped(path string, b []byte) error {
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, err := w.Write(b)
	return errors.Join(err, w.Close(), os.WriteFile(path, zipped.Bytes(), 0o644))
}

func readZipped(path string) ([]byte, error) {
	zipped, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	r, err := gzip.NewReader(bytes.NewReader(zipped))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
