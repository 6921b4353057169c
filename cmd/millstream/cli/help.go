package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	urfave "github.com/urfave/cli/v2"
)

// The layout of help, in columns.
const (
	helpWidth  = 120
	helpIndent = 3
	// maxTermWidth keeps one long option from pushing the texts of all others to the right. Its own text begins on the next line.
	maxTermWidth = 36
)

// The parser's templates neither wrap lines nor keep groups in order, and this variable is its only hook.
func init() { urfave.HelpPrinter = printHelp }

// printHelp writes the help of the program or of one command.
func printHelp(w io.Writer, _ string, of any) {
	var p helpPage
	switch of := of.(type) {
	case *urfave.App:
		p.head(of.HelpName, of.Usage, "[global options] command [command options]", of.Description)
		p.commands(of.VisibleCommands())
		p.options("GLOBAL OPTIONS", of.VisibleFlags())
	case *urfave.Command:
		p.head(of.HelpName, of.Usage, strings.TrimSpace("[command options] "+of.ArgsUsage), of.Description)
		p.commands(of.VisibleCommands())
		for _, s := range optionSections(of.HelpName, of.VisibleFlags()) {
			p.options(s.heading, s.flags)
		}
	}
	fmt.Fprint(w, p.String())
}

// helpPage collects the sections of one help text.
type helpPage struct{ strings.Builder }

func (p *helpPage) heading(text string) {
	if p.Len() > 0 {
		p.WriteString("\n")
	}
	p.WriteString(text + ":\n")
}

func (p *helpPage) head(name, summary, arguments, description string) {
	p.heading("NAME")
	p.wrapped(indented(name+" - "), summary)
	p.heading("USAGE")
	p.wrapped(indented(name+" "), arguments)
	if description == "" {
		return
	}
	p.heading("DESCRIPTION")
	for line := range strings.SplitSeq(description, "\n") {
		text := strings.TrimLeft(line, " ")
		p.wrapped(indented(strings.TrimSuffix(line, text)), text)
	}
}

func (p *helpPage) commands(commands []*urfave.Command) {
	var entries []helpEntry
	for _, c := range commands {
		entries = append(entries, helpEntry{strings.Join(c.Names(), ", "), c.Usage})
	}
	p.list("COMMANDS", entries)
}

func (p *helpPage) options(heading string, flags []urfave.Flag) {
	var entries []helpEntry
	for _, f := range flags {
		entries = append(entries, optionEntry(f.(urfave.DocGenerationFlag)))
	}
	p.list(heading, entries)
}

// helpEntry is a command or an option, and what it does.
type helpEntry struct{ term, text string }

// list writes entries in two columns. Without entries it writes nothing.
func (p *helpPage) list(heading string, entries []helpEntry) {
	if len(entries) == 0 {
		return
	}
	p.heading(heading)
	width := 0
	for _, e := range entries {
		if len(e.term) <= maxTermWidth {
			width = max(width, len(e.term))
		}
	}
	for _, e := range entries {
		if len(e.term) > width {
			p.wrapped(indented(""), e.term)
			e.term = ""
		}
		p.wrapped(indented(fmt.Sprintf("%-*s  ", width, e.term)), e.text)
	}
}

// wrapped writes a prefix and a text, which it breaks at spaces. Further lines begin below the text's first word.
func (p *helpPage) wrapped(prefix, text string) {
	column := utf8.RuneCountInString(prefix)
	line := prefix
	for i, word := range strings.Split(text, " ") {
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line+" "+word) > helpWidth:
			p.WriteString(line + "\n")
			line = strings.Repeat(" ", column) + word
		default:
			line += " " + word
		}
	}
	p.WriteString(strings.TrimRight(line, " ") + "\n")
}

func indented(text string) string { return strings.Repeat(" ", helpIndent) + text }

// formerOptions are the aliases that keep earlier command lines working. Help leaves them out.
var formerOptions = []string{"door", "members"}

// optionEntry names an option's value once, after all its names: `--offset, -o WHERE`. The word in backquotes of its text names the value.
func optionEntry(f urfave.DocGenerationFlag) helpEntry {
	var names []string
	for _, name := range f.Names() {
		if !slices.Contains(formerOptions, name) {
			names = append(names, flagWord(name, "", false))
		}
	}
	e := helpEntry{strings.Join(names, ", "), f.GetUsage()}
	if !f.TakesValue() {
		return e
	}
	_, quoted, _ := strings.Cut(e.text, "`")
	value, _, _ := strings.Cut(quoted, "`")
	e.term += " " + cmp.Or(value, "VALUE")
	e.text = strings.Replace(e.text, "`", "", 2)
	if list, ok := f.(urfave.DocGenerationSliceFlag); ok && list.IsSliceFlag() && !strings.Contains(e.text, "repeat") {
		e.text += "; may be repeated"
	}
	if text := f.GetDefaultText(); text != "" {
		e.text += " (default: " + text + ")"
	}
	return e
}
