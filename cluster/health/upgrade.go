package health

import "strings"

// upgrade reports an upgrade that is held open or under way. Neither is a warning: scripts wait for a healthy cluster between nodes.
func (j *checker) upgrade() {
	u := j.Upgrade
	var says []string
	if len(u.Behind) > 0 {
		says = append(says, "not upgraded yet: "+nodes(u.Behind))
	}
	if len(u.Waiting) > 0 {
		says = append(says, "these wait: "+strings.Join(u.Waiting, "; "))
	}
	details := ""
	if len(says) > 0 {
		details = "; " + strings.Join(says, "; ")
	}
	forNext := u.ForNext && !u.Held(j.Self)
	switch {
	case forNext && len(u.Behind) > 0:
		j.say(Well, "upgrade", "to keep the way back: millstream cluster upgrade hold",
			"the upgrade is not held: the hold at %s is for the next one%s", u.HeldAt, details)
	case forNext:
		j.say(Well, "upgrade", "to end the hold: millstream cluster upgrade finish",
			"no upgrade is under way; the next one is held open at %s%s", u.HeldAt, details)
	case u.HeldAt != "":
		j.say(Well, "upgrade", "when no node needs to go back: millstream cluster upgrade finish",
			"the upgrade is held open at %s%s", u.HeldAt, details)
	case len(u.Behind) > 0:
		j.say(Well, "upgrade", "to keep the way back: millstream cluster upgrade hold", "the upgrade finishes with the last node%s", details)
	}
}
