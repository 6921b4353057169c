package placement

// TakeOverRemedy is what the log and health advise for TieringReport.Conflict and UnknownTopic.
const TakeOverRemedy = "for a rehearsal, use a copy of the objects at another --object-store-url, and another --backup-url; " +
	"if this cluster is to go on, stop the other for good, and restart one node with --object-store-take-over " +
	"and the present time, as `date -u +%FT%TZ` prints it"

// ConflictText describes a TieringReport.Conflict.
func ConflictText(why string) string {
	return "nothing is uploaded or deleted, because the objects may belong to another copy of this cluster: " + why
}

// UnknownTopicText describes a TieringReport.UnknownTopic.
func UnknownTopicText(url string) string {
	return "no object is deleted, because another copy of this cluster may use the store: the metadata never had the topic of " + url
}
