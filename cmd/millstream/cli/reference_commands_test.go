//go:build node || integration

package cli

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/tests/reference"
)

// Goal: the reference has every command and option that help shows, and every exit code. Method: generate the page, and compare.
func TestReferenceOfCommands(t *testing.T) {
	p := reference.New("Commands", "the help texts in cmd/millstream/cli")
	p.Paragraph("This page has what `millstream COMMAND --help` prints, for every command. [Command " +
		"line](../operate/command-line.md) shows how to\n" +
		"use them. Options can appear anywhere on the line.")
	app := (&shell{}).app()
	var index [][]string
	for _, c := range app.VisibleCommands() {
		index = append(index, []string{"[`" + c.Name + "`](#millstream-" + c.Name + ")", reference.Text(c.Usage)})
	}
	p.Table("command, purpose", index)

	p.Heading(2, "Exit codes")
	var codes [][]string
	for _, c := range constantsIn(t, "failure.go", nil, "exitOK") {
		codes = append(codes, []string{c.literal, reference.Text(c.comment)})
	}
	p.Table("code, meaning", codes)
	p.Paragraph("`doctor` and `cluster health` have their own codes: 0 for healthy, 1 for warnings, 2 for damage or unavailability.\n" +
		"`cluster health` exits with 0 despite warnings that leave the cluster itself well, as of connectors, queries and applications.\n" +
		"`cluster drain`, `undrain`, `remove` and `replace` exit with 1, not 3, for a node that does not exist.\n" +
		"[Errors](errors.md) has the exit code for each error of a node.")

	shared := sharedOptions(t, app)
	p.Heading(2, "Shared options")
	p.Paragraph("Every command takes `--help`, or `-h`. A command's section names which of the following options it takes.")
	var rows [][]string
	for _, e := range shared {
		rows = append(rows, optionRow(e))
	}
	p.Table("option, meaning", rows)
	for _, c := range app.VisibleCommands() {
		writeCommand(p, "millstream", c, shared)
	}
	p.Keep(t, referenceFolder+"commands.md")
}

// sharedOptions are the options of `topic ls` that many commands have with the same text.
func sharedOptions(t *testing.T, app *urfave.App) (shared []helpEntry) {
	for _, f := range app.Command("topic").Command("ls").VisibleFlags() {
		connects := slices.ContainsFunc(clientGroups, func(g optionGroup) bool { return g.has(f) })
		if name := f.Names()[0]; connects || name == "output" || name == "quiet" {
			shared = append(shared, optionEntry(f.(urfave.DocGenerationFlag)))
		}
	}
	if len(shared) < 10 {
		t.Errorf("only these options are shared: %v", shared)
	}
	return shared
}

func optionRow(e helpEntry) []string { return []string{reference.Code(e.term), reference.Text(e.text)} }

// writeCommand describes a command and those below it.
func writeCommand(p *reference.Page, above string, c *urfave.Command, shared []helpEntry) {
	name := above + " " + c.Name
	p.Heading(min(len(strings.Fields(name)), 3), name)
	summary := strings.ToUpper(c.Usage[:1]) + reference.Text(c.Usage[1:]) + "."
	if len(c.Aliases) > 0 {
		summary += " Other names: " + reference.Code(c.Aliases...) + "."
	}
	p.Paragraph(summary)
	var usage []string
	if c.ArgsUsage != "" {
		usage = append(usage, name+" "+c.ArgsUsage)
	}
	if c.Description != "" { // it is laid out for a terminal
		usage = append(usage, c.Description)
	}
	if usage != nil {
		p.Paragraph("```text\n" + strings.Join(usage, "\n\n") + "\n```")
	}
	writeOptions(p, name, c.VisibleFlags(), shared)
	for _, below := range c.VisibleCommands() {
		writeCommand(p, name, below, shared)
	}
}

func writeOptions(p *reference.Page, command string, flags []urfave.Flag, shared []helpEntry) {
	isServer := strings.HasPrefix(command, "millstream server")
	var rows [][]string
	var alsoTakes []string
	for _, s := range optionSections(command, flags) {
		for _, f := range s.flags {
			name, e := f.Names()[0], optionEntry(f.(urfave.DocGenerationFlag))
			switch {
			case name == "help", isServer && slices.ContainsFunc(settings, func(k setting) bool { return k.flag() == name }):
			case slices.Contains(shared, e):
				alsoTakes = append(alsoTakes, "--"+name)
			default:
				rows = append(rows, optionRow(e))
			}
		}
	}
	p.Table("option, meaning", rows)
	if isServer {
		p.Paragraph("It takes a flag for each [node setting](settings.md#node-settings).")
	}
	if alsoTakes != nil {
		p.Paragraph("Shared options: " + reference.Code(alsoTakes...) + ".")
	}
}

// constant is a constant as the source has it.
type constant struct{ name, literal, comment string }

// constantsIn returns the block of constants that begins with the name first. If text is nil, it reads the file.
func constantsIn(t testing.TB, file string, text any, first string) (all []constant) {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, text, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range parsed.Decls {
		block, ok := d.(*ast.GenDecl)
		if !ok || block.Tok != token.CONST || block.Specs[0].(*ast.ValueSpec).Names[0].Name != first {
			continue
		}
		for _, s := range block.Specs {
			spec := s.(*ast.ValueSpec)
			c := constant{name: spec.Names[0].Name, comment: strings.TrimSpace(spec.Comment.Text())}
			if len(spec.Values) > 0 {
				if literal, ok := spec.Values[0].(*ast.BasicLit); ok {
					c.literal = literal.Value
				}
			}
			if c.comment == "" {
				t.Errorf("%s: %s needs a comment in its line, which the reference shows as its meaning", file, c.name)
			}
			all = append(all, c)
		}
	}
	if all == nil {
		t.Errorf("%s has no constants that begin with %s", file, first)
	}
	return all
}

// errorCounter counts the errors of a check that must fail.
type errorCounter struct {
	testing.TB
	errors int
}

func (c *errorCounter) Errorf(string, ...any) { c.errors++ }

// Goal: a code without a meaning, and a block that has moved, are noticed. Method: sources with each fault, and one without.
func TestReferenceNegativeControlConstants(t *testing.T) {
	for block, want := range map[string]int{"a = 1 // one\nb = 2 // two": 0, "a = 1 // one\nb = 2": 1, "b = 2 // two": 1} {
		counter := &errorCounter{TB: t}
		if constantsIn(counter, "a.go", "package p\nconst (\n"+block+"\n)", "a"); counter.errors != want {
			t.Errorf("%q has %d errors, want %d", block, counter.errors, want)
		}
	}
}
