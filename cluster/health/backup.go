package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
)

// Backup judges the scheduled backups by the reports of the nodes. found is false while they are on time, or not scheduled.
func Backup(reports []placement.BackupReport) (_ Check, found bool) {
	var failing, overdue placement.BackupReport
	for _, r := range reports {
		if r.Failures > failing.Failures {
			failing = r
		}
		if r.Overdue > overdue.Overdue {
			overdue = r
		}
	}
	var says []string
	remedy := "run `millstream backup create`, which makes one or says why it cannot; if backups take so long, raise backup.interval"
	if overdue.Overdue > 0 {
		says = append(says, fmt.Sprintf("no backup was completed for %s, and one is due every %s", overdue.Overdue.Round(time.Second),
			overdue.Interval))
	}
	if failing.Failures > 0 {
		says = append(says, fmt.Sprintf("scheduled backups fail (%d in a row): %s", failing.Failures, failing.Problem))
		remedy = "repair that, and then run `millstream backup create`"
	}
	return Check{Name: "backup", Level: Warning, Says: strings.Join(says, "; "), Remedy: remedy}, len(says) > 0
}

// backup folds failing backups into an outage: they need every partition, and may share the store of tiered topics.
func (j *checker) backup() {
	var reports []placement.BackupReport
	for _, r := range j.reports() {
		reports = append(reports, r.Backup)
	}
	switch c, found := Backup(reports); {
	case !found:
	case j.store != nil && j.BackupsInStore:
		j.store.fold(Warning, "%s", c.Says)
	case j.outage() != nil:
		j.outage().fold(Warning, "%s", c.Says)
	default:
		j.checks = append(j.checks, &c)
	}
}
