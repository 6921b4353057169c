//go:build node || integration

package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: a command line that worked with an earlier build works with this one. Method: every command, its other names,
// and its options with their types and defaults, taken from the tree itself, against the list of what was released.
func TestCommandsStay(t *testing.T) {
	s := &shell{Process: Process{Stdout: io.Discard, Stderr: io.Discard}}
	var have []string
	var walk func(path string, commands []*urfave.Command)
	walk = func(path string, commands []*urfave.Command) {
		for _, c := range commands {
			if c.Name == nodeCommand {
				continue // dev alone calls it, at its own build
			}
			for _, name := range c.Names() {
				have = append(have, path+" "+name)
			}
			for _, f := range c.Flags {
				for _, name := range f.Names() {
					have = append(have, fmt.Sprintf("%s %s %s %s", path, c.Name, flagWord(name, "", false), optionType(f)))
				}
			}
			walk(path+" "+c.Name, c.Subcommands)
		}
	}
	walk("millstream", s.app().Commands)
	for _, f := range s.app().Flags {
		for _, name := range f.Names() {
			have = append(have, fmt.Sprintf("millstream %s %s", flagWord(name, "", false), optionType(f)))
		}
	}
	promise.Keep(t, "testdata/promised_commands.txt", have)
}

// optionType is the type of an option's value and its default: `int 1`.
func optionType(f urfave.Flag) string {
	v := reflect.ValueOf(f).Elem()
	kind := strings.ToLower(strings.TrimSuffix(v.Type().Name(), "Flag"))
	if value := v.FieldByName("Value"); value.Kind() != reflect.Pointer {
		return strings.TrimSpace(fmt.Sprintf("%s %v", kind, value.Interface()))
	}
	return kind
}

// Goal: a configuration file and an environment that were made for an earlier build say the same to this one. Method:
// every key with its variable and default, and every variable that the sources of the commands name or that the exec connectors
// pass to a program, against the list.
func TestSettingsStay(t *testing.T) {
	var have []string
	for _, k := range settings {
		have = append(have, strings.TrimSpace(fmt.Sprintf("key %s %s", k.key, k.value)), "variable "+k.env())
	}
	var sources []string
	for _, pattern := range []string{"../*.go", "../*/*.go", "../../../cluster/connectors/exec/*.go"} {
		some, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		sources = append(sources, some...)
	}
	variable := regexp.MustCompile(`"(MILLSTREAM_[A-Z0-9_]*[A-Z0-9])["=]`)
	for _, name := range sources {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range variable.FindAllSubmatch(text, -1) {
			have = append(have, "variable "+string(v[1]))
		}
	}
	promise.Keep(t, "testdata/promised_settings.txt", have)
}
