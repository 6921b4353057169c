package metasync

// A copy with unproven records may be the only one of a topic that was recreated in the other cluster. The settings there may then be
// those of the new topic, so the copy takes none that would delete its records sooner.

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/partition/config"
)

// keepingLimits lists the keys of which a lower value deletes records sooner. A negative value is no limit.
var keepingLimits = []string{
	config.KeyRetentionMs, config.KeyRetentionBytes, config.KeyMinCompactionLag, config.KeyMaxCompactionLag, config.KeyDeleteRetentionMs,
	config.KeyMinDirtyRatio, config.KeyKeepPerKey,
}

// withoutDeleting returns the changes that delete no record sooner than the settings here do, and the sorted keys of the others.
func withoutDeleting(changes map[string]*string, here map[string]string) (harmless map[string]*string, held []string) {
	harmless = map[string]*string{}
	policy := changes[config.KeyCleanupPolicy]
	policyIsHeld := policy != nil && addsPolicy(here[config.KeyCleanupPolicy], *policy)
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		wanted := neutral[key]
		if changes[key] != nil {
			wanted = *changes[key]
		}
		current, isSet := here[key]
		if !isSet {
			current = neutral[key]
		}
		needsPolicy := key == config.KeyCleanupPolicy || key == config.KeyKeepPerKey
		if needsPolicy && policyIsHeld || slices.Contains(keepingLimits, key) && limitOf(wanted) < limitOf(current) {
			held = append(held, key)
		} else {
			harmless[key] = changes[key]
		}
	}
	return harmless, held
}

func addsPolicy(current, wanted string) bool {
	return slices.ContainsFunc(strings.Split(wanted, ","), func(policy string) bool { return !strings.Contains(current, policy) })
}

// limitOf takes a value that is not set for no limit, since the default of this cluster may be none.
func limitOf(value string) float64 {
	if limit, err := strconv.ParseFloat(value, 64); err == nil && limit >= 0 {
		return limit
	}
	return math.Inf(1)
}

func heldSettings(keys []string) issue {
	return issue{
		kind: kindTopic, what: "changes of " + strings.Join(keys, ", ") + " are not copied, because they would delete records that may be " +
			"the only copy of a log that the other cluster no longer has",
		remedy: "they follow when retention here has deleted those records; or delete the topic here, and it is copied anew; or promote it " +
			"with --force, and set them here yourself",
	}
}
