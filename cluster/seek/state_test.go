package seek

import "testing"

// Goal: an application does not get the changelog of one whose name begins with its own. Method: both names.
func TestChangelogBelongsToTheLongestName(t *testing.T) {
	const topic = "shop-eu-totals-changelog"
	if IsChangelogOf(topic, "shop", "shop", "shop-eu") || !IsChangelogOf(topic, "shop-eu", "shop") ||
		!IsChangelogOf(topic, "shop", "shop-us") {
		t.Error("the changelog has the wrong owner")
	}
}
