package broker

import "github.com/millstream-io/millstream/partition/machine/meta"

// LostByCopy is the cause of a loss of metadata that says that the cluster has started on copied files. It is a stored format.
const LostByCopy meta.LossCause = "copied data directories"

// OlderCopyRemedy gives an older copy of a cluster a history of its own.
const OlderCopyRemedy = "put the copy back again, which drops what was written since, and run `millstream recover --older-copy` on it"

const copyConsequence = "if the original ran after the copy was taken, connectors may skip or repeat records: " + OlderCopyRemedy +
	"; give a rehearsal its own backup.url, because earlier backups are pruned once this is acknowledged"

// OpenCopy returns the newest unacknowledged LostByCopy, or the zero value.
func OpenCopy(losses []meta.Loss) (newest meta.Loss) {
	for _, l := range losses {
		if l.Cause == LostByCopy && !l.Acknowledged && l.TimeMs > newest.TimeMs {
			newest = l
		}
	}
	return newest
}
