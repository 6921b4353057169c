//go:build node || integration

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker"
)

// Goal: programs are the same as options, in the environment and in each form of the file, also after print-config. Method: print
// the configuration of each, and read that.
func TestConnectPrograms(t *testing.T) {
	const a, b = `a=python3 "my file.py" --x=1,2 ''`, `b=C:\b`
	file := func(text string) string {
		name := filepath.Join(t.TempDir(), "m.yaml")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	for _, words := range [][]string{
		{"", "--connect-program", a, "--connect-program", b},
		{"MILLSTREAM_CONNECT_PROGRAMS=" + a + "\r\n\r\n" + b},
		{"", "--config", file("connect:\n  programs:\n    a: " + a[2:] + "\n    b: " + b[2:])},
		{"", "--config", file("connect.programs:\n- " + a + "\n- b: " + b[2:])},
	} {
		printed := commandLine(t, "", words[:1], append([]string{"server", "print-config", "--data", "d"}, words[1:]...)...).must(t, 0).stdout
		c, err := configOf(t, printed)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%q", c.connect.programs); got != `map["a":["python3" "my file.py" "--x=1,2" ""] "b":["C:\\b"]]` {
			t.Errorf("%q: %s", words, got)
		}
	}
	for option, want := range map[string]string{
		"--connect-program=python3 x.py --key=hush": "NAME=COMMAND", "--connect-program=a=": "no command", "--connect-env=A=hush": "names of",
		"--connect-program=a=b 'hush": "not closed", "--connect-program=a=b\na=hush": "two programs",
	} {
		for _, command := range []string{"dev", "server"} {
			o := commandLine(t, "", nil, command, "--data", "d", option).must(t, exitUsage)
			if o.says(t, want); strings.Contains(o.stderr, "hush") {
				t.Errorf("%s shows %s", command, o.stderr)
			}
		}
	}
}

// Goal: connectors and their programs see the variables that are allowed, and never the node's own. Method: each default.
func TestConnectVariables(t *testing.T) {
	s := &shell{Process: Process{
		Connect: &worker.Config{}, Environ: []string{"CONNECT_A=0", "CONNECT_A=1", "OTHER=2", "MILLSTREAM_LINK_SECRET=3", "PYTHONPATH=4"},
	}}
	for patterns, want := range map[string]string{
		"CONNECT_*": "1 [CONNECT_A=1 PYTHONPATH=4]", "*": "124 [CONNECT_A=1 OTHER=2 PYTHONPATH=4]", "MILLSTREAM_*, X": " [PYTHONPATH=4]",
	} {
		var c serverConfig
		if takeVariables(&c, patterns) != nil || takePrograms(&c, "p=q") != nil {
			t.Fatal(patterns)
		}
		config, got := s.connectors(c.connect), ""
		for _, name := range []string{"CONNECT_A", "OTHER", "MILLSTREAM_LINK_SECRET", "PYTHONPATH"} {
			v, _ := config.Env(name)
			got += v
		}
		if got += fmt.Sprint(" ", config.Programs["p"].Env); got != want {
			t.Errorf("%s: %s, want %s", patterns, got, want)
		}
	}
}
