package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
)

// LastBackupGone is the placement.BackupVerification.Problem of a location that lacks the cluster's last backup.
const LastBackupGone = "the last backup of this cluster is not in backup.url"

// Backup judges the scheduled backups by the reports of the nodes. found is false while they are on time, or not scheduled.
func Backup(reports []placement.BackupReport) (_ Check, found bool) {
	var failing, overdue placement.BackupReport
	skipped, unverified, otherWriter, unpruned := 0, "", "", ""
	for _, r := range reports {
		skipped, unverified = max(skipped, r.Skipped), max(unverified, r.Verification.Problem)
		otherWriter, unpruned = max(otherWriter, r.OtherWriter), max(unpruned, r.PruneProblem)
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
	if unpruned != "" {
		says = append(says, "outdated backup data stays, with any erased or unencrypted records: "+unpruned)
		remedy = "resolve that, and then run `millstream backup create`"
	}
	if unverified == LastBackupGone {
		says = append(says, unverified+": it was deleted, perhaps by a copy of this cluster, or the setting has changed")
		remedy = "give each cluster its own backup.url, and then run `millstream backup create`"
	} else if unverified != "" && failing.Failures == 0 {
		says = append(says, "backups cannot be verified: "+unverified)
		remedy = "let the nodes read and write backup.url; backup.verify_rate 0 turns verification off"
	}
	if otherWriter != "" {
		says = append(says, "two clusters write to backup.url: backup "+otherWriter+" is of a copy of this cluster, or of its original, "+
			"which may have pruned earlier ones")
		remedy = "give each cluster its own backup.url, and then run `millstream backup create`; if the warning stays, " +
			"see docs/operate/backups.md#rehearsals"
	}
	if skipped > 0 {
		says = append(says, fmt.Sprintf("the last backup is partial (unavailable or damaged partitions: %d)", skipped))
		remedy = "`millstream backup ls URL` names them; bring them back, and then run `millstream backup create`"
	}
	if failing.Failures > 0 {
		says = append(says, fmt.Sprintf("scheduled backups fail (%d in a row): %s", failing.Failures, failing.Problem))
		remedy = "repair that, and then run `millstream backup create`"
	}
	return Check{Name: "backup", Level: Warning, Says: strings.Join(says, "; "), Remedy: remedy}, len(says) > 0
}

// UnrestorableBackup names the newest backup that cannot be restored. found is false if the nodes know of none.
func UnrestorableBackup(reports []placement.BackupReport) (_ Check, found bool) {
	for _, r := range reports {
		if v := r.Verification; v.Unrestorable > 0 {
			which := "backup " + v.Newest
			if v.Unrestorable > 1 {
				which += fmt.Sprintf(" and %d more", v.Unrestorable-1)
			}
			return Check{Name: "backup", Level: Warning, Says: which + " cannot be restored: " + v.Damage, Remedy: unrestorableRemedy(v)}, true
		}
	}
	return Check{}, false
}

// AbandonedBackup names the last backup of a cluster whose location a new, empty one has taken. That one works, so the level is Well.
func AbandonedBackup(id string, cut time.Time) Check {
	return Check{
		Name: "origin",
		Says: fmt.Sprintf("this cluster began empty, although backup.url has backup %s, as of %s, of an earlier cluster", id,
			cut.UTC().Format(time.RFC3339)),
		Remedy: "if that cluster has lost its disks, restore it into new nodes with `millstream backup restore URL --data DIR --id " + id +
			"` (in Helm: a new release with restore.url and restore.id); otherwise give this cluster its own backup.url, and restart " +
			"the nodes. Only if the other cluster is gone for good, you can instead delete its backups with `millstream backup prune URL --id ID`",
	}
}

// unrestorableRemedy advises a deletion only for the one backup that is known to have lost an object.
func unrestorableRemedy(v placement.BackupVerification) string {
	switch v.Cause {
	case placement.BackupLost:
		return "run `millstream backup create`, which uploads again what the cluster still has; if this backup is still named then, " +
			"restore what you need of it with --allow-partial unless its manifest is damaged, " +
			"and delete it with `millstream backup prune URL --id " + v.Newest + "`"
	case placement.BackupArchived:
		return "retrieve its objects in the store, and exempt backup.url from lifecycle rules; then run `millstream backup create`"
	case placement.BackupNeedsKey:
		return "add its key to object_store.key_file, or set object_store.allow_plaintext if it is not encrypted; if it is another " +
			"cluster's, give each cluster its own backup.url; then run `millstream backup create`"
	}
	return "`millstream backup verify URL --id " + v.Newest + "` says what it needs"
}

// backup folds failing backups into an outage: they need every partition, and may share the store of tiered topics.
func (j *checker) backup() {
	var reports []placement.BackupReport
	for _, r := range j.reports() {
		reports = append(reports, r.Backup)
	}
	if c, found := UnrestorableBackup(reports); found {
		j.checks = append(j.checks, &c)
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
