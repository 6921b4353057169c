package lint

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// parseCeilings returns the ceiling of each measure: the number of its line `NAME COUNT`, which may not exceed the count of the
// release, plus those of its lines `NAME +COUNT # reason`. Every raise thus has a reason of its own.
func parseCeilings(text string, all []measure) (map[string]int, error) {
	ceilings := make(map[string]int)
	var errs []error
	for i, line := range strings.Split(text, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		if err := addCeiling(ceilings, line, all); err != nil {
			errs = append(errs, fmt.Errorf("ceilings.txt:%d: %w", i+1, err))
		}
	}
	for _, m := range all {
		if _, ok := ceilings[m.name]; !ok {
			errs = append(errs, fmt.Errorf("ceilings.txt has no ceiling for %s", m.name))
		}
	}
	return ceilings, errors.Join(errs...)
}

func addCeiling(ceilings map[string]int, line string, all []measure) error {
	entry, reason, _ := strings.Cut(line, "#")
	name, number, _ := strings.Cut(entry, " ")
	number = strings.TrimSpace(number)
	n, err := strconv.Atoi(number)
	at := slices.IndexFunc(all, func(m measure) bool { return m.name == name })
	if err != nil || n < 0 || at < 0 {
		return fmt.Errorf("want `NAME COUNT` or `NAME +COUNT # reason` with the name of a measure, have %q", line)
	}
	_, begun := ceilings[name]
	ceilings[name] += n
	switch raises := number[0] == '+'; {
	case raises && strings.TrimSpace(reason) == "":
		return fmt.Errorf("a raise needs its reason: `%s %s # reason`", name, number)
	case raises != begun:
		return fmt.Errorf("%s has one line with its count, and then its raises: `%s +COUNT # reason`", name, name)
	case !raises && n > all[at].release:
		return fmt.Errorf("0.3.0 has %d; raise it in a line of its own: `%s +%d # reason`", all[at].release, name, n-all[at].release)
	}
	return nil
}

// compare returns an error if a count is above its ceiling, or so far below it that it could grow again unnoticed.
func (m measure) compare(count, ceiling int) error {
	switch {
	case count > ceiling:
		return fmt.Errorf("%s is %d, above its ceiling of %d: %s. Otherwise add to ceilings.txt: `%s +%d # reason`",
			m.name, count, ceiling, m.instead, m.name, count-ceiling)
	case count < ceiling-m.slack:
		return fmt.Errorf("%s has fallen to %d: lower its ceiling in ceilings.txt by %d", m.name, count, ceiling-count)
	}
	return nil
}
