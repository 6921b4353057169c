//go:build node || integration

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// nextShop describes a version of the application of shopAt: with windows of that size, and perhaps one store more.
func nextShop(t *testing.T, window time.Duration, counts bool) string {
	t.Helper()
	b := topology.NewBuilder("shop")
	in := topology.From(b, appVisits)
	in.ToTable(appLast)
	if counts {
		in.GroupByKey().Count(topology.KV("count", serde.Int64, serde.Int64))
	}
	byPage := topology.GroupBy(in, serde.String, func(_ int64, v visit) string { return v.Page })
	topology.CountWindowed(byPage, topology.Tumbling(window).Grace(time.Hour), appPerHour)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	text, err := topo.JSON()
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Goal: app diff compares with what a node runs, and its exit code tells what is safe. Method: new versions on standard input;
// what is printed against a golden file.
func TestAppDiff(t *testing.T) {
	env, _, end := shopAt(t)
	defer end()
	var all strings.Builder
	for _, tt := range []struct {
		next, options string
		code          int
	}{
		{nextShop(t, time.Hour, false), "", exitOK},
		{nextShop(t, time.Hour, true), "", exitConflict},
		{nextShop(t, time.Hour, true), "--allow-stop --output name", exitOK},
		{nextShop(t, time.Minute, true), "--allow-stop", exitConflict},
		{nextShop(t, time.Minute, false), "--output json", exitConflict},
	} {
		line := strings.TrimSpace("app diff shop - " + tt.options)
		fmt.Fprintf(&all, "$ %s\n%s", line, commandLine(t, tt.next, env, strings.Fields(line)...).must(t, tt.code).stdout)
	}
	golden(t, "app_diff.txt", all.String())
	commandLine(t, nextShop(t, time.Hour, false), env, "app", "diff", "job", "-").must(t, exitNotFound).says(t, "OLD.json")
}

// Goal: two files are compared without a node, however they were saved; what is no description is rejected with the reason.
// Method: one description in several encodings, and damaged in several ways.
func TestAppDiffOfFiles(t *testing.T) {
	text, file := nextShop(t, time.Hour, false), filepath.Join(t.TempDir(), "OLD.JSON")
	diff := func(old string, code int) outcome {
		t.Helper()
		if err := os.WriteFile(file, []byte(old), 0o600); err != nil {
			t.Fatal(err)
		}
		return commandLine(t, text, nil, "app", "diff", file, "-").must(t, code)
	}
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	powerShell, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(windows)
	if err != nil {
		t.Fatal(err)
	}
	want := diff(text, exitOK).stdout
	for _, saved := range []string{windows, "\ufeff" + windows, powerShell, strings.Replace(text, "{", `{"later": true,`, 1)} {
		if got := diff(saved, exitOK).stdout; got != want {
			t.Errorf("%.20q gives\n%s", saved, got)
		}
	}
	for saved, says := range map[string]string{
		"":                    "it is empty",
		powerShell[2:]:        "save it as UTF-8",
		"\nstarting\n" + text: "line 2 is not JSON",
		text + text:           "is not JSON",
		"[]":                  "a JSON array",
		`{"name": "shop"}`:    "app topology NAME --format json",
		strings.Replace(text, `"version": 1`, `"version": 2`, 1): "a newer build",
		strings.Replace(text, `"version": 1,`, "", 1):            "an earlier build",
		strings.Replace(text, `"form"`, `"from"`, 1):             "no form",
	} {
		diff(saved, exitFailure).says(t, "OLD.JSON is not a topology description", says)
	}
	commandLine(t, "", nil, "app", "diff", file, file+".json").must(t, exitNotFound)
	commandLine(t, "", nil, "app", "diff", file).must(t, exitUsage)
	commandLine(t, "", nil, "app", "diff", "-", "-").must(t, exitUsage)
}
