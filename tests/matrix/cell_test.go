//go:build integration && linux

package matrix

// A cell is judged in rounds, until it passes or its time is over:
//
//  1. Listen to the status. Type the remedy of each reaction that it shows; the time then begins anew.
//  2. Wait for some more items to be acknowledged, so that the row is known to work now, and stop feeding it.
//  3. It passes if its result equals the truth, all its certain reactions were seen, and no other line of the status names it.

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	feedInterval     = 500 * time.Millisecond
	requestLimit     = 10 * time.Second
	readLimitPerItem = 50 * time.Millisecond
	judgeEvery       = time.Second
)

// A group of KIP-848 waits 45 seconds for its dead members, and again if its coordinator moves.
var patience = flag.Duration("patience", 2*time.Minute, "how long a cell may take to pass")

// cell is a row in a world.
type cell struct {
	feature
	row      *row
	place    *place
	feeder   background
	expected []*expectation
}

// expectation is a reaction to an event that has happened.
type expectation struct {
	reaction
	line             string // the first that it has matched
	reported         int    // the last number of lost records
	isHeard, isFixed bool
}

func (w *world) newCell(r *row) *cell {
	p := &place{user: w.newUser("test"+r.name, "the password of "+r.name)}
	p.told.bySource = map[string]string{}
	return &cell{feature: r.new(p), row: r, place: p}
}

func (c *cell) addUser() error {
	_, err := c.place.admin.run(c.place.secret()+"\n", "user", "add", c.place.name)
	return err
}

func (c *cell) start() error {
	defer c.feed()
	return c.startClients()
}

func (c *cell) stop() {
	c.feeder.finish()
	c.stopClients()
}

// feed sends one item at a time, until feeder.finish.
func (c *cell) feed() {
	c.feeder.begin(c.place.ctx, func(ctx context.Context) {
		for backoff.Sleep(ctx, feedInterval) == nil {
			id := c.place.next()
			if c.sendItem(id) == nil {
				c.place.acknowledge(id)
			}
		}
	})
}

func (c *cell) sendItem(id int64) error { return c.sendInTime(c.place.item(id)) }

func (c *cell) sendInTime(i item) error {
	ctx, cancel := context.WithTimeout(c.place.ctx, requestLimit)
	defer cancel()
	err := c.send(ctx, i)
	c.place.tell("sender", err)
	return err
}

func (c *cell) isNamedIn(line string) bool {
	return strings.Contains(strings.ToLower(line), c.place.name)
}

// status returns the lines that concern the row.
func (c *cell) status() (lines []string) {
	for _, line := range c.place.status(time.Now().Add(-judgeEvery)) {
		if c.isNamedIn(line) || strings.HasPrefix(line, unknownStatus) {
			lines = append(lines, line)
		}
	}
	return append(lines, c.complaints()...)
}

// expect adds the reactions to an event.
func (c *cell) expect(e *event) {
	for _, r := range reactionsOf(c.row, e) {
		c.expected = append(c.expected, &expectation{reaction: r})
	}
}

func matches(pattern, line string) bool {
	return pattern != "" && regexp.MustCompile("(?i)"+pattern).MatchString(line)
}

const (
	// summaries are the lines of health that only point to another listing.
	summaries = `^health: (degraded|connector|query):`
	halted    = `"state":"(failed|error|paused|stopped)"|^ended:`
)

// listen notes the reactions that the status shows, and returns the lines that may not stay.
func (c *cell) listen() (problems []string) { return c.hear(c.status()) }

func (c *cell) hear(lines []string) (problems []string) {
	for _, e := range c.expected {
		for _, line := range lines {
			e.hear(line)
		}
	}
	return slices.DeleteFunc(lines, func(line string) bool {
		return !matches(halted, line) && slices.ContainsFunc(c.expected, func(e *expectation) bool { return e.explains(line) })
	})
}

func (e *expectation) hear(line string) {
	if !matches(e.says, line) {
		return
	}
	if !e.isHeard {
		e.isHeard, e.line = true, line
	}
	if number := regexp.MustCompile(e.counts).FindStringSubmatch(line); len(number) > 1 {
		e.reported, _ = strconv.Atoi(number[1]) // the group has only digits
	}
}

func (e *expectation) explains(line string) bool {
	isRefusal := strings.HasPrefix(e.line, "refused:")
	return e.lasts && e.isHeard && (matches(e.says, line) || matches(e.also, line) || !isRefusal && matches(summaries, line))
}

// heard returns the lines that reactions have matched.
func (c *cell) heard() (lines []string) {
	for _, e := range c.expected {
		if e.isHeard {
			lines = append(lines, e.line)
		}
	}
	return lines
}

// unheard returns an error for the certain reactions that the status has not shown.
func (c *cell) unheard() (err error) {
	for _, e := range c.expected {
		if !e.isHeard && !e.sometimes {
			err = errors.Join(err, fmt.Errorf("the status has not said %q", e.says))
		}
	}
	return err
}

// remedy types the remedies that are due, and reports whether there were any.
func (c *cell) remedy() (typed bool, _ error) {
	for _, e := range c.expected {
		if !e.isHeard || e.isFixed {
			continue
		}
		if err := c.awaitCheck(e.before); err != nil {
			return false, fmt.Errorf("after %q: %w", e.line, err)
		}
		if e.isFixed = true; e.loses {
			c.place.excuse()
		}
		if e.fix != nil {
			c.feeder.finish()
			c.place.lastHeard = e.line
			if err := e.fix(c.feature); err != nil {
				return false, fmt.Errorf("the remedy %q for %q fails: %w", e.remedy, e.line, err)
			}
			c.feed()
			typed = true
		}
		if err := c.awaitCheck(e.after); err != nil {
			return false, fmt.Errorf("after the remedy for %q: %w", e.line, err)
		}
	}
	return typed, nil
}

// awaitCheck waits until a check passes, which may be nil. It is left out in a pair, where one event can undo the other's effect.
func (c *cell) awaitCheck(check func(*cell) error) error {
	if check == nil || c.place.isPair {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.place.ctx, *patience)
	defer cancel()
	return retry(ctx, func() error { return check(c) })
}

// forReading allows time for each item, since some rows need a request for each.
func (c *cell) forReading() (context.Context, context.CancelFunc) {
	sent, _ := c.place.counts()
	return context.WithTimeout(c.place.ctx, requestLimit+time.Duration(sent)*readLimitPerItem)
}

func (c *cell) result() (tally, error) {
	ctx, cancel := c.forReading()
	defer cancel()
	return c.read(ctx)
}

// isTold returns an error unless one of the row's clients has a complaint that matches.
func (c *cell) isTold(pattern string) error {
	if told := c.complaints(); !slices.ContainsFunc(told, func(line string) bool { return matches(pattern, line) }) {
		return fmt.Errorf("its clients are not told %q, but %q", pattern, told)
	}
	return nil
}

// compare returns how the result differs from the truth. Nothing may be sent meanwhile.
func (c *cell) compare() error {
	ctx, cancel := c.forReading()
	defer cancel()
	result, err := c.read(ctx)
	if err != nil {
		return err
	}
	if c.hasOwnTruth() {
		truth, err := c.feature.(copying).truth()
		if err != nil {
			return err
		}
		return compareExactly(result, truth)
	}
	if !c.row.isStorage {
		input, err := c.held(ctx)
		if err != nil {
			return err
		}
		c.place.confirm(input)
	}
	for _, e := range c.expected {
		if e.isFixed && e.counts != "" {
			err = errors.Join(err, c.place.compareLoss(result, e.reported, len(c.inputs())))
		}
	}
	return errors.Join(err, c.place.compare(result, c.row.atLeastOnce))
}

func (c *cell) hasOwnTruth() bool {
	if m, ok := c.feature.(*mirroredTopic); ok {
		return !m.isPromoted.Load()
	}
	_, ok := c.feature.(copying)
	return ok
}

// holdings returns what the row's input has, which for storage is its result.
func (c *cell) holdings() (items tally, err error) {
	err = retry(c.place.ctx, func() error {
		ctx, cancel := c.forReading()
		defer cancel()
		if c.row.isStorage {
			items, err = c.read(ctx)
		} else {
			items, err = c.held(ctx)
		}
		return err
	})
	return items, err
}

// judge returns nil if the cell passes. The row is then fed again.
func (c *cell) judge() error {
	defer c.feed()
	var goal int
	var deadline time.Time
	beginAnew := func() {
		_, acked := c.place.counts()
		goal, deadline = acked+openBuckets, time.Now().Add(*patience)
	}
	for beginAnew(); ; {
		problems := c.listen()
		typed, err := c.remedy()
		if err != nil {
			return err
		} else if typed {
			beginAnew()
		}
		wrong := errors.New("it takes no more items")
		if _, acked := c.place.counts(); acked >= goal && c.stopFeeding() {
			if wrong = c.compare(); wrong == nil {
				problems = c.listen() // reading may have brought a warning
			}
		}
		isPending := slices.ContainsFunc(c.expected, func(e *expectation) bool { return e.isHeard && !e.isFixed })
		if wrong == nil && len(problems) == 0 && c.unheard() == nil && !isPending {
			return nil
		}
		if time.Now().After(deadline) || backoff.Sleep(c.place.ctx, judgeEvery) != nil {
			return c.verdict(wrong, problems)
		}
	}
}

// stopFeeding reports whether the last item was acknowledged. Otherwise feeding goes on, so that the sender's error stays current.
func (c *cell) stopFeeding() bool {
	c.feeder.finish()
	isFailing := slices.ContainsFunc(c.complaints(), func(line string) bool { return strings.HasPrefix(line, "sender") })
	if isFailing {
		c.feed()
	}
	return !isFailing
}

func (c *cell) verdict(wrong error, problems []string) error {
	kind := "stuck, or with a status that the manual lacks"
	switch {
	case wrong != nil && len(problems) == 0:
		kind = "wrong with a green status"
	case wrong == nil && len(problems) == 0:
		kind = "the manual is wrong"
	}
	report := fmt.Sprintf("%s: %v", kind, errors.Join(wrong, c.unheard()))
	for _, line := range problems {
		report += "\nstatus: " + line
	}
	for _, line := range c.heard() {
		report += "\nexpected: " + line
	}
	return errors.New(report)
}
