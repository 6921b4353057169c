package cli

import (
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	urfave "github.com/urfave/cli/v2"
)

// eachCommand calls visit for every command that help lists, with its words after the program's name.
func eachCommand(above string, commands []*urfave.Command, visit func(words string, c *urfave.Command)) {
	for _, c := range commands {
		if words := strings.TrimSpace(above + " " + c.Name); !c.Hidden {
			visit(words, c)
			eachCommand(words, c.Subcommands, visit)
		}
	}
}

func allCommands() []*urfave.Command {
	return (&shell{Process: Process{Stdout: io.Discard, Stderr: io.Discard}}).app().Commands
}

func helpText(t *testing.T, words string) string {
	t.Helper()
	var out strings.Builder
	args := strings.Fields("millstream " + words + " --help")
	if code := run(t.Context(), Process{Args: args, Stdout: &out, Stderr: &out}); code != exitOK {
		t.Fatalf("%q ends with %d: %s", args, code, &out)
	}
	return out.String()
}

var (
	formerWord = regexp.MustCompile(`(?i)\b(member|door)s?\b`)
	// groupMembers are the phrases in which a member is that of a consumer group.
	groupMembers = regexp.MustCompile(`members? of (GROUP|the group|an empty consumer group)|group('s state,| has| without) members`)
	optionLine   = regexp.MustCompile(`(?m)^   -`)
)

// helpFaults lists the lines that are too wide, the words member and door, and the headings with too many options.
func helpFaults(help string) (faults []string) {
	for line := range strings.SplitSeq(help, "\n") {
		if n := utf8.RuneCountInString(line); n > 120 {
			faults = append(faults, fmt.Sprintf("%d columns: %s", n, line))
		}
	}
	faults = append(faults, formerWord.FindAllString(groupMembers.ReplaceAllString(oneLine(help), ""), -1)...)
	for section := range strings.SplitSeq(help, "\n\n") {
		if n := len(optionLine.FindAllString(section, -1)); n > 15 {
			heading, _, _ := strings.Cut(section, "\n")
			faults = append(faults, fmt.Sprintf("%d options under %s", n, heading))
		}
	}
	return faults
}

// Goal: every help fits 120 columns, says node and listener, groups its options, and leaves none out. Method: the help of every command.
// Texts with each of the faults are the control.
func TestHelpIsReadable(t *testing.T) {
	checked := 0
	check := func(words string, c *urfave.Command) {
		checked++
		help := helpText(t, words)
		for _, fault := range helpFaults(help) {
			t.Errorf("millstream %s --help: %s", words, fault)
		}
		for _, f := range c.VisibleFlags() {
			if name := flagWord(f.Names()[0], "", false); !regexp.MustCompile(`(?m)^   ` + name + `([ ,]|$)`).MatchString(help) {
				t.Errorf("millstream %s --help lacks %s", words, name)
			}
		}
	}
	check("", &urfave.Command{})
	eachCommand("", allCommands(), check)
	if checked < 100 {
		t.Errorf("only %d commands were found", checked)
	}
	for _, bad := range []string{
		strings.Repeat("x", 121), "run one member", "the gRPC Door", "a group of\n   members", strings.Repeat("   --option\n", 16),
	} {
		if len(helpFaults(bad)) != 1 {
			t.Errorf("%q has the faults %q, want one", bad, helpFaults(bad))
		}
	}
}

// Goal: a renamed option does not drop out of its group unnoticed. Method: every pattern matches an option of a command that has its group.
func TestOptionGroupsAreUsed(t *testing.T) {
	unused := map[string]bool{}
	for _, g := range slices.Concat(nodeGroups, clientGroups, slices.Concat(slices.Collect(maps.Values(commandGroups))...)) {
		for _, pattern := range strings.Fields(g.names) {
			unused[g.heading+" "+pattern] = true
		}
	}
	eachCommand("", allCommands(), func(words string, c *urfave.Command) {
		for _, g := range groupsOfCommand(words) {
			for _, pattern := range strings.Fields(g.names) {
				for name := range flagTable(c.Flags) {
					if matches, _ := path.Match(pattern, name); matches {
						delete(unused, g.heading+" "+pattern)
					}
				}
			}
		}
	})
	if len(unused) > 0 {
		t.Errorf("these match no option: %q", slices.Sorted(maps.Keys(unused)))
	}
}

// Goal: a long option does not move the others, a long text continues below its start, and values and defaults are named once. Method:
// one list with each case.
func TestHelpLayout(t *testing.T) {
	var p helpPage
	p.options("OPTIONS", []urfave.Flag{
		&urfave.IntFlag{Name: "nodes", Aliases: []string{"n", "members"}, Value: 3, Usage: "run `N` nodes"},
		&urfave.StringSliceFlag{Name: "connect-programs", Aliases: []string{"connect-program"}, Usage: "a program"},
		&urfave.BoolFlag{Name: "quiet", Usage: strings.Repeat("word ", 21) + "end"},
	})
	want := "OPTIONS:\n" +
		"   --nodes, -n N  run N nodes (default: 3)\n" +
		"   --connect-programs, --connect-program VALUE\n" +
		"                  a program; may be repeated\n" +
		"   --quiet       " + strings.Repeat(" word", 20) + "\n" +
		"                  word end\n"
	if p.String() != want {
		t.Errorf("got:\n%swant:\n%s", p.String(), want)
	}
}
