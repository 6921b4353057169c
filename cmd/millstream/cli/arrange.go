package cli

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/proto/spelling"
)

// arrange puts a command line into the order that the parser wants: commands, options, `--`, the rest. So
// options may stand anywhere, a value may begin with a minus (`-o -10`), and `-n5` means `-n 5`. Words that
// nobody knows are refused with the nearest known one. Asking for help goes before all else: `--help` stands
// where it likes, `help` where a command may.
func arrange(app *urfave.App, words []string) ([]string, error) {
	if len(words) > 0 && slices.Contains(versionWords, words[0]) {
		words = append([]string{"version"}, words[1:]...)
	}
	flags, commands := app.Flags, app.Commands
	var out, early []string // commands, and options that stand before one
	var mistyped error      // the previous word is an unknown option, so this one may be its value
	var unknown error       // the first such option; the command, once found, has better advice
	path, help := app.Name, false
	for len(words) > 0 && len(commands) > 0 && words[0] != "--" {
		w := words[0]
		if strings.HasPrefix(w, "-") && w != "-" {
			known := flagsBelow(flags, commands)
			mistyped = nil
			if _, ok := known[strings.TrimPrefix(w, "--")]; !ok && strings.HasPrefix(w, "--") && w != "--help" && !strings.Contains(w, "=") {
				mistyped = unknownFlag(path, w, known)
			}
			n := min(optionWords(known, w), len(words))
			early, words = append(early, words[:n]...), words[n:]
			continue
		}
		words = words[1:]
		if w == "help" {
			help = true
			continue
		}
		c := findCommand(commands, w)
		if c == nil && mistyped != nil {
			early, unknown, mistyped = append(early, w), cmp.Or(unknown, mistyped), nil
			continue
		}
		if c == nil {
			return nil, cmp.Or(unknown, unknownCommand(path, w, commands))
		}
		out, mistyped = append(out, w), nil
		path += " " + w
		flags, commands = c.Flags, visible(c.Subcommands)
		if c.SkipFlagParsing {
			return append(out, words...), unknown
		}
	}
	if unknown != nil && len(commands) > 0 {
		return nil, unknown
	}
	words = append(early, words...)
	if help || asksForHelp(words) {
		return append(out, "--help"), nil
	}
	options, rest, err := sortWords(path, flags, words)
	if err != nil {
		return nil, err
	}
	if len(commands) > 0 && len(rest) > 0 {
		return nil, unknownCommand(path, rest[0], commands)
	}
	if slices.Contains(options, "-h") { // with an argument the parser would look for a command of that name
		return append(out, "--help"), nil
	}
	out = append(out, options...)
	if len(rest) > 0 {
		out = append(append(out, "--"), rest...)
	}
	return out, nil
}

// versionWords are options that people try where there is a command.
var versionWords = []string{"--version", "-version", "-v", "-V"}

// asksForHelp reports whether --help stands among the words, also where a value is missing before it.
func asksForHelp(words []string) bool {
	if end := slices.Index(words, "--"); end >= 0 {
		words = words[:end]
	}
	return slices.Contains(words, "--help") || slices.Contains(words, "-help")
}

// flagsBelow are the options of a command and of all below it.
func flagsBelow(flags []urfave.Flag, commands []*urfave.Command) map[string]bool {
	known := flagTable(flags)
	for _, c := range commands {
		maps.Copy(known, flagsBelow(c.Flags, c.Subcommands))
	}
	return known
}

// optionWords is how many words an option is: two where its value stands behind it.
func optionWords(known map[string]bool, word string) int {
	if name, _, hasValue := strings.Cut(strings.TrimLeft(word, "-"), "="); !hasValue && known[name] {
		return 2
	}
	return 1
}

// sortWords parts options, with their values, from the rest.
func sortWords(path string, flags []urfave.Flag, words []string) (options, rest []string, err error) {
	known := flagTable(flags)
	for i := 0; i < len(words); i++ {
		w := words[i]
		if w == "--" {
			return options, append(rest, words[i+1:]...), nil
		}
		if w == "-" || !strings.HasPrefix(w, "-") {
			rest = append(rest, w)
			continue
		}
		name, value, hasValue := strings.Cut(strings.TrimLeft(w, "-"), "=")
		takesValue, ok := known[name]
		if !ok && !strings.HasPrefix(w, "--") && len(name) > 1 && known[name[:1]] {
			name, value, hasValue = name[:1], strings.TrimPrefix(w, "-")[1:], true
			takesValue, ok = true, true
		}
		switch {
		case !ok:
			return nil, nil, unknownFlag(path, w, known)
		case takesValue && !hasValue && i+1 == len(words):
			return nil, nil, usage("option %s needs a value", w).hint("%s --help", path)
		case takesValue && !hasValue:
			i++
			value, hasValue = words[i], true
		}
		options = append(options, flagWord(formOption(known, name, value), value, hasValue))
	}
	return options, rest, nil
}

// formOption is the option that says in which form records go in or out. `-f json` says it everywhere, also
// where -f takes a format of letters.
func formOption(known map[string]bool, name, value string) string {
	if value != "json" || name != "f" && name != "format" {
		return name
	}
	for _, form := range []string{"output", "input"} {
		if known[form] {
			return form
		}
	}
	return name
}

func flagWord(name, value string, hasValue bool) string {
	w := "-" + name
	if len(name) > 1 {
		w = "-" + w
	}
	if hasValue {
		w += "=" + value
	}
	return w
}

// flagTable maps each name of each flag to whether it takes a value.
func flagTable(flags []urfave.Flag) map[string]bool {
	known := make(map[string]bool)
	for _, f := range flags {
		_, isSwitch := f.(*urfave.BoolFlag)
		for _, n := range f.Names() {
			known[n] = !isSwitch
		}
	}
	return known
}

func findCommand(commands []*urfave.Command, name string) *urfave.Command {
	for _, c := range commands {
		if c.HasName(name) {
			return c
		}
	}
	return nil
}

// visible leaves out what the parser adds by itself.
func visible(commands []*urfave.Command) []*urfave.Command {
	var out []*urfave.Command
	for _, c := range commands {
		if c.Name != "help" {
			out = append(out, c)
		}
	}
	return out
}

func unknownCommand(path, word string, commands []*urfave.Command) error {
	var names, all []string
	for _, c := range commands {
		if !c.Hidden {
			names, all = append(names, c.Name), append(all, c.Names()...)
		}
	}
	f := usage("unknown command %q", strings.TrimPrefix(path+" "+word, "millstream ")).
		because("%s knows: %s", path, strings.Join(names, ", ")).hint("%s --help", path)
	if n := spelling.Close(word, all); n != "" {
		f = f.hint("%s %s", path, n)
	}
	return f
}

// maxListedOptions is how many options an error lists.
const maxListedOptions = 40

func unknownFlag(path, word string, known map[string]bool) error {
	var names []string
	for n := range known {
		if len(n) > 1 {
			names = append(names, n)
		}
	}
	sort.Strings(names)
	name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
	f := usage("unknown option %s", strings.SplitN(word, "=", 2)[0]).
		because("%s knows: --%s", path, strings.Join(names, ", --")).hint("%s --help", path)
	if len(names) > maxListedOptions {
		f = f.because("it is none of the %d options of %s", len(names), path)
	}
	if n := spelling.Close(name, names); n != "" {
		f.hint("--%s", n)
	}
	if of, ok := doorOptions[name]; ok && known[of.flag] {
		f = f.hint("--%s %s, the address of the %s listener", of.flag, of.standard, of.noun)
	}
	for _, o := range otherTools[name] {
		if known[o.here] {
			f = f.hint("%s", o.instead)
		}
	}
	return f
}

const bareTopic = "the topic's name without an option"

// otherTools has options of Kafka's tools and others, and what does the same where a command has the option
// here.
var otherTools = map[string][]struct{ here, instead string }{
	"from-beginning": {{"offset", "-o start, which is the default"}},
	"max-messages":   {{"number", "-n"}},
	"count":          {{"number", "-n"}},
	"c":              {{"number", "-n"}},
	"topic":          {{"acks", bareTopic}, {"offset", bareTopic}},
	"t":              {{"acks", bareTopic}, {"offset", bareTopic}},
	"o":              {{"output", "--output, or -f"}},
	"password":       {{passwordFileFlag, "--password-file FILE, or set " + passwordVariable + ": everybody sees a command line"}},
	"token":          {{"token-file", "--token-file FILE, or set " + tokenVariable + ": everybody sees a command line"}},
	"client-id":      {{"request-time", "client-id NAME, without an option"}},
}

// doorOptions are words for a member's address where a command has another one.
var doorOptions = map[string]door{
	"brokers": grpcDoor, "bootstrap-server": grpcDoor, "grpc": grpcDoor, "server": grpcDoor, "addr": httpDoor,
}
