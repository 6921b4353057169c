package config

import (
	"math"
	"strconv"

	"github.com/millstream-io/millstream/proto/fault"
)

// Tiering is the configuration of a topic with remote.storage.enable=true (KIP-405, KIP-950). It is immutable.
type Tiering struct {
	CopyDisabled bool  // remote segments stay readable and expire, and no new ones are uploaded
	LocalMs      int64 // how long uploaded records stay on the nodes; KeepAll for as long as the topic keeps them
	LocalBytes   int64 // and how many bytes of a partition; KeepAll likewise
	SegmentBytes int64 // a segment is uploaded when so many bytes wait,
	SegmentMs    int64 // or when its first record is so old
}

// Each segment costs a request, so limits from other keys or for Kafka's local files must not make them arbitrarily small.
const (
	defaultSegmentBytes = 64 << 20
	minSegmentBytes     = 1 << 10
	defaultSegmentMs    = 3_600_000
	minDerivedSegmentMs = 5000

	defaultDeleteDelayMs = 60_000
	sameAsTotal          = "-2" // as a local retention
	notTiered            = "the topic has no " + KeyRemoteStorage + "=true"
)

var tieringKeys = []*key{
	{
		name: KeyRemoteStorage, kind: TypeBool, preset: "false", oneOf: booleans,
		doc: "Whether records are uploaded to the object store, so that the nodes need to keep only recent ones. Not for compacted topics.",
	},
	{
		name: KeyRemoteCopyOff, kind: TypeBool, preset: "false", oneOf: booleans, tiered: true,
		doc: "Stops the uploads of a tiered topic. Its remote records stay readable until retention deletes them.",
	},
	{
		name: KeyRemoteDeleteOff, kind: TypeBool, preset: "false", oneOf: booleans,
		doc: "Allows " + KeyRemoteStorage + " to be turned off, which deletes the records that are only in the object store.",
	},
	{
		name: KeyLocalRetentionMs, kind: TypeLong, preset: sameAsTotal, min: -2, max: math.MaxInt64, tiered: true,
		doc: "How many milliseconds after their append the nodes keep uploaded records; -2 is as long as " + KeyRetentionMs + ".",
	},
	{
		name: KeyLocalRetention, kind: TypeLong, preset: sameAsTotal, min: -2, max: math.MaxInt64, tiered: true,
		doc: "How many bytes of a tiered partition the nodes keep at least; -2 is as many as " + KeyRetentionBytes + ".",
	},
	{
		name: KeySegmentBytes, kind: TypeInt, preset: "1073741824", min: 14, max: math.MaxInt32, tiered: true,
		doc: "The size at which a tiered topic uploads a segment, in bytes: 64 MiB unless it is set, and at least 1 KiB.",
	},
	{
		name: KeySegmentMs, kind: TypeLong, preset: "604800000", min: 1, max: math.MaxInt64, tiered: true,
		doc: "The age at which a tiered topic uploads a smaller segment, in milliseconds: an hour unless it is set. A shorter " +
			KeyLocalRetentionMs + " lowers it, but not below 5 seconds.",
	},
	{
		name: KeyFileDeleteDelay, kind: TypeLong, preset: strconv.Itoa(defaultDeleteDelayMs), max: math.MaxInt64, tiered: true,
		doc: "How many milliseconds after its records were deleted a remote segment is removed from the object store.",
	},
}

// tieringOf returns nil unless the settings enable tiered storage. Earlier releases stored the other keys unchecked.
func tieringOf(settings map[string]string) *Tiering {
	if settings[KeyRemoteStorage] != "true" {
		return nil
	}
	t := &Tiering{
		CopyDisabled: settings[KeyRemoteCopyOff] == "true",
		LocalMs:      keptFor(settings[KeyLocalRetentionMs]), LocalBytes: kept(settings[KeyLocalRetention]),
		SegmentBytes: max(atLeast0(settings[KeySegmentBytes], defaultSegmentBytes), minSegmentBytes),
		SegmentMs:    atLeast0(settings[KeySegmentMs], defaultSegmentMs),
	}
	if t.LocalMs != KeepAll {
		t.SegmentMs = min(t.SegmentMs, max(t.LocalMs, minDerivedSegmentMs))
	}
	return t
}

// describe corrects the defaults that differ for a tiered topic.
func (t *Tiering) describe(e *Entry) {
	switch {
	case t == nil || e.Source != SourceDefault:
	case e.Key == KeySegmentBytes:
		e.Value, e.Default = strconv.Itoa(defaultSegmentBytes), strconv.Itoa(defaultSegmentBytes)
	case e.Key == KeySegmentMs:
		e.Value, e.Default = strconv.FormatInt(t.SegmentMs, 10), strconv.Itoa(defaultSegmentMs)
	}
}

// checkTiering applies Kafka's rules to the settings of a tiered topic.
func (t *Topic) checkTiering() error {
	tiering := tieringOf(t.Overrides)
	if tiering == nil {
		return nil
	}
	if t.Compact {
		return compactedAndTiered()
	}
	for _, r := range []struct {
		localKey, totalKey string
		local, total       int64
	}{
		{KeyLocalRetentionMs, KeyRetentionMs, tiering.LocalMs, t.RetentionMs},
		{KeyLocalRetention, KeyRetentionBytes, tiering.LocalBytes, t.RetentionBytes},
	} {
		switch value, set := t.Overrides[r.localKey]; {
		case !set || value == sameAsTotal || r.local == r.total:
		case r.total != KeepAll && (r.local == KeepAll || r.local > r.total):
			return fault.New(fault.InvalidConfig, "%s=%s keeps more than %s=%d, which covers local and remote records together",
				r.localKey, value, r.totalKey, r.total).WithHint("lower %s, or set it to %s", r.localKey, sameAsTotal)
		case tiering.CopyDisabled:
			return fault.New(fault.InvalidConfig, "%s=%s cannot hold with %s=true: records that are not uploaded stay on the nodes",
				r.localKey, value, KeyRemoteCopyOff).WithHint("set %s=%s in the same request", r.localKey, sameAsTotal)
		}
	}
	return nil
}

// CheckTieringChange rejects a change that would delete remote records without consent, or compact a tiered topic. Error:
// fault.InvalidConfig.
func CheckTieringChange(before, after Topic) error {
	switch {
	case after.Tiering != nil && after.Compact:
		return compactedAndTiered()
	case before.Tiering != nil && after.Tiering == nil && !after.DeleteOnDisable():
		return fault.New(fault.InvalidConfig, "turning %s off deletes the records that are only in the object store", KeyRemoteStorage).
			WithHint("to keep them and stop uploading, set %s=true instead; to delete them, also set %s=true", KeyRemoteCopyOff,
				KeyRemoteDeleteOff)
	}
	return nil
}

func compactedAndTiered() error {
	return fault.New(fault.InvalidConfig, "a compacted topic cannot have %s=true: remote segments are never compacted", KeyRemoteStorage).
		WithHint("use %s=%s, or keep the topic local; backups cover compacted topics", KeyCleanupPolicy, policyDelete)
}

// DeleteOnDisable reports whether the remote records may be deleted when tiered storage is turned off.
func (t Topic) DeleteOnDisable() bool { return t.Overrides[KeyRemoteDeleteOff] == "true" }

// DeleteDelayMs is how long an object outlives its last use, for readers that have not noticed yet. It also holds once tiered
// storage is turned off.
func (t Topic) DeleteDelayMs() int64 {
	if value, set := t.Overrides[KeyFileDeleteDelay]; set {
		return atLeast0(value, defaultDeleteDelayMs)
	}
	return defaultDeleteDelayMs
}

// localMs is how long records stay on the nodes, or KeepAll.
func (t Topic) localMs() int64 {
	if t.Tiering != nil && t.Tiering.LocalMs != KeepAll {
		return t.Tiering.LocalMs
	}
	return t.RetentionMs
}
