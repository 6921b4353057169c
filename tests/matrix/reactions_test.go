//go:build integration && linux

package matrix

// These reactions are common to several rows.

import (
	"fmt"
	"regexp"
	"strings"
)

var missedInput = reaction{
	to: at("trim", "retention"), says: `input deleted before it was read`, counts: `"degraded":\{"records":(\d+)`, loses: true, lasts: true,
	effect: "They go on without those records, and are degraded for an hour, with their number. Raise the retention.",
}

var missedByQueue = reaction{
	to: at("trim", "retention"), says: `health: queue: .* has missed`, counts: `(\d+) records? of topic`, loses: true, lasts: true,
	effect: "They go on without those records, and health names them for an hour, with their number. Raise the retention.",
}

var inputRecreated = reaction{
	to: at("recreate"), says: `input lost after it was read`, lasts: true,
	effect: "They read the new topic from its start and keep their state. They are degraded for an hour.",
}

var resetRefused = reaction{
	to: at("reset"), says: `refused: .*positions of an application`, lasts: true,
	effect: "The reset is rejected, because the offsets belong with the state.",
}

var onePartition = reaction{
	to: at("partitions"), says: `refused: .*a stream is one partition`, lasts: true, effect: "It is rejected: a stream has one partition.",
}

// program is a feature whose pause stops a program, and whose resume starts it.
type program interface {
	pausable
	typeCommand(beginning string, more ...string) error
	resetApp() error
}

var endsAtRecord = reaction{
	to: at("incompatible-schema"), says: "ended: .*`millstream app skip", also: `dead-letter`, lasts: true, after: hasDeadLetter,
	effect: "`Run` returns an error with the record, unless an error policy handles it.",
	remedy: "Run the error's `millstream app skip … --execute`, and start the program again. The record becomes a dead letter.",
	fix:    fixOf(func(p program) error { return whileStopped(p, "app skip", "--execute") }),
}

var pausesAtGrowth = reaction{
	to: at("partitions"), says: `health: application: .* has paused by itself|ended: .*have been changed; reset the application`,
	effect: "They pause, because their state is spread by the old partitions. Health says so, and a start fails.",
	remedy: "Stop the program, run `millstream app reset NAME --execute`, and start it again.",
	fix:    fixOf(resetProgram),
}

var splitByGrowth = reaction{
	to: at("partitions"), says: `key moved by added partitions.*add Repartition`,
	effect: "After that reset they are degraded, because earlier records of a key are in another partition than later ones.",
	remedy: "Add `Repartition` after each source, and reset again.",
	fix: fixOf(func(p program) error {
		p.(interface{ addRepartition() }).addRepartition()
		return resetProgram(p)
	}),
}

func resetProgram(p program) error { return inOrder(p.pause, p.resetApp, p.resume) }

// resetApp begins anew with what the inputs have.
func (p *place) resetApp() error {
	p.giveUpLosses()
	return p.admin.insist("app", "reset", p.name, "--execute")
}

func whileStopped(p program, command string, more ...string) error {
	return inOrder(p.pause, func() error { return p.typeCommand(command, more...) }, p.resume)
}

// typeCommand runs the command that the status has printed.
func (p *place) typeCommand(beginning string, more ...string) error {
	printed := regexp.MustCompile("millstream (" + beginning + "( --\\w+| \\S*" + p.name + "[\\w./@-]*)+)").FindStringSubmatch(p.lastHeard)
	if printed == nil {
		return fmt.Errorf("the status has no command %q", beginning)
	}
	words := strings.Fields(printed[1])
	for _, word := range more {
		if !strings.Contains(printed[1], word) {
			words = append(words, word)
		}
	}
	return p.admin.insist(words...)
}

var pausedByRestore = reaction{
	to: at("restore"), says: `connect: .*"PAUSED"`, fix: fixOf(pausable.resume),
	effect: "They are paused, because their external systems have moved on.", remedy: "`millstream connect resume NAME`",
}

var sinkContinues = reaction{
	to: at("restore", "recover"), says: `continues after a restore`, lasts: true, sometimes: true,
	effect: "They deliver every new record, and warn for an hour that the target keeps the lost ones.",
}

// selectable is a feature whose result SQL can read.
type selectable interface{ table() string }

func readersAreWarned(c *cell) error {
	out, err := c.place.admin.run("", "sql", "-e", "SELECT bucket FROM "+c.feature.(selectable).table())
	if !strings.Contains(out.notes, "warning: ") {
		return fmt.Errorf("a reader in SQL gets no warning, but %q: %v", out.notes, err)
	}
	return nil
}

// hasDeadLetter looks for the unreadable record in the row's dead-letter topics.
func hasDeadLetter(c *cell) error {
	out, err := c.place.admin.run("", "topic", "ls", "--output", "name")
	for _, topic := range strings.Fields(out.results) {
		if c.isNamedIn(topic) && matches("dead|dlq", topic) {
			if letters, err := c.place.itemsOf(c.place.ctx, topic); err != nil || letters[unreadableID] == 1 {
				return err
			}
		}
	}
	return fmt.Errorf("none of these topics has its dead letter: %s %v", oneLine(out.results), err)
}
