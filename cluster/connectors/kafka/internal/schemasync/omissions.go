package schemasync

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/state/schema"
)

// omission is a kind of thing that is not carried over as it is.
type omission uint8

const (
	omitRegistry omission = iota
	omitUnknownID
	omitForeignID
	omitMisfit
	omitContextID
	omitGUID
	omitUnsampled
	omitUnsampledAtCut
	omitValidation
	omitLate
	omitUnreadContexts
	omitContext
	omitHidden
	omitMalformed
	omitRules
	omitMetadata
	omitSetting
	omitUnreadLevel
	omitUnknownRow
	omitUnparsed
	omitOnlyHere
	omitAbsent
	omitKept
)

// ofRecords are found in sampled records, which are copied all the same.
var ofRecords = []omission{omitRegistry, omitUnknownID, omitForeignID, omitMisfit, omitContextID, omitGUID}

const uncheck = "add them to " + keyUnchecked

// omissionTexts has a finding for each omission. The names follow What.
var omissionTexts = [...]mirror.Finding{
	omitRegistry: {
		What:   "no registry is copied, and records of these topics seem to have schema ids, which mean other schemas here or none",
		Remedy: "set " + keyURL + " (--registry); if they are no ids, or all readers keep the other registry, " + uncheck, Blocks: true,
	},
	omitUnknownID: {
		What: "records of these topics seem to have schema ids that the other registry does not list, so they cannot be decoded here, " +
			"or will be with a wrong schema",
		Remedy: "check that it is their registry, and that the mirror's user may read all subjects; if a schema was deleted, import it " +
			"there with its id; if they are no ids, or nobody reads those records, " + uncheck, Blocks: true,
	},
	omitForeignID: {
		What:   "records of these topics have schema ids that the other registry lists only for other topics, so it may not be their registry",
		Remedy: "check " + keyURL + " (--registry); if it is their registry, " + uncheck, Blocks: true,
	},
	omitMisfit: {
		What:   "records of these topics do not fit the schemas that the other registry has for their ids, so it may not be their registry",
		Remedy: "check " + keyURL + " (--registry); if it is their registry and those records are malformed, " + uncheck, Blocks: true,
	},
	omitContextID: {
		What:   "records of these topics have schema ids that may belong to a context, and would be decoded with a wrong schema here",
		Remedy: "leave the topics out; if they use the default context, or all readers keep the other registry, " + uncheck, Blocks: true,
	},
	omitGUID: {
		What:   "records of these topics name their schemas by a GUID in a header, which this registry cannot look up",
		Remedy: "leave their readers on the other registry, and " + uncheck, Blocks: true,
	},
	omitUnsampled: {
		What:   "no records of these topics could be read in time, so their schema ids are not checked",
		Remedy: "the running mirror checks them: see `millstream mirror status`",
	},
	omitUnsampledAtCut: {
		What:   "no records of these topics could be checked in time, so the promotion cannot tell whether they fit their schemas",
		Remedy: "unless the mirror had caught up without a warning about their schema ids, read some of their records with this registry",
	},
	omitValidation: {
		What:   "no schemas are copied, and these topics validate schema ids, so they will reject every record after the promotion",
		Remedy: "copy the schemas with " + keyEnabled + "=true and, for a hosted registry, " + keyURL + "; or import them with their ids",
	},
	omitLate: {
		What:   "these schemas have ids out of sequence, and may have been copied after their first records",
		Remedy: "check whether a reader here has skipped records with an unknown id; this warning ends after an hour",
	},
	omitUnreadContexts: {
		What:   "the other registry's contexts cannot be read, so it is unknown whether ids mean other schemas here",
		Remedy: "allow the mirror's user there to list contexts and their schemas",
	},
	omitContext: {
		What: "schemas in contexts are not copied, and their ids may mean other schemas here", Blocks: true,
		Remedy: "leave the clients of these on the other registry, and do not decode their topics with SQL or connectors here",
	},
	omitHidden: {
		What: "the other registry denies reading these subjects", Blocks: true, Remedy: "allow the mirror's user there to read all subjects",
	},
	omitMalformed: {
		What:   "these records of the registry's topic are malformed, or lost a race between its writers, and are skipped",
		Remedy: "if a schema is missing here, read the registry through " + keyURL,
	},
	omitRules: {
		What:   "rule sets are not copied, so clients of this registry would neither encrypt, decrypt, check nor migrate fields",
		Remedy: "leave the clients of these on the other registry",
	},
	omitMetadata: {What: "metadata is not copied", Remedy: "clients that select a version by its metadata must use its id instead"},
	omitSetting: {
		What:   "aliases, compatibility groups, normalization and unknown levels are not copied",
		Remedy: "use the subject that an alias names, and check the level with `millstream schema compat`",
	},
	omitUnreadLevel: {
		What:   "these settings could not be read, so their levels here may be out of date",
		Remedy: "check the permissions of the mirror's user there, and the levels with `millstream schema compat`",
	},
	omitUnknownRow: {What: "these kinds of records in the registry's topic are not copied", Remedy: "check that no client depends on them"},
	omitUnparsed: {
		What:   "these schemas are copied and served, but cannot be parsed here, so SQL, connectors and compatibility checks fail on them",
		Remedy: "see why with `millstream schema check`; a later version of such a subject needs the level NONE",
	},
	omitOnlyHere: {
		What:   "only this registry has these schemas, and the mirror stops if the other one assigns their ids",
		Remedy: "import them there with their ids, or delete them here permanently",
	},
	omitAbsent: {
		What:   "the other registry no longer shows these versions, and does not confirm their deletion, so they stay here",
		Remedy: "check that it has lost nothing, and that the mirror's user may read them",
	},
	omitKept: {
		What:   "the other registry has deleted these versions, and they stay here, since promoted topics or other schemas may need them",
		Remedy: "delete them after the last promotion",
	},
}

// omissions has a set of names for each kind.
type omissions map[omission]map[string]bool

func (o omissions) add(kind omission, name string) {
	if o[kind] == nil {
		o[kind] = map[string]bool{}
	}
	o[kind][name] = true
}

// doubts returns mirror.Progress.Doubts: the topics whose records may be decoded with a wrong schema.
func (o omissions) doubts() map[string]string {
	all := map[string]string{}
	for _, kind := range ofRecords {
		for name := range o[kind] {
			topic, _, _ := strings.Cut(name, " ") // an ID may follow
			all[topic] = "schemas: " + omissionTexts[kind].What + ": " + name
		}
	}
	return all
}

// addSubject quotes the subject, which is a user's text.
func (o omissions) addSubject(subject string, kinds ...omission) {
	for _, kind := range kinds {
		if subject == schema.Global {
			o.add(kind, "the global settings")
		} else {
			o.add(kind, fmt.Sprintf("%.80q", subject))
		}
	}
}

func (o omissions) addVersions(kind omission, versions []schema.Version) {
	for _, v := range versions {
		o.add(kind, versionName(v))
	}
}

// addValidating names the mirrored topics that validate schema IDs. It is for a mirror that copies no schema.
func (o omissions) addValidating(topics []mirror.Topic) {
	for _, t := range topics {
		if t.Mirrored() && (t.Settings[config.KeyKeyValidation] == "true" || t.Settings[config.KeyValueValidation] == "true") {
			o.add(omitValidation, t.Name)
		}
	}
}

// addDifferences leaves out a version that only this registry has if the other has its ID: no record is misread because of it.
func (o omissions) addDifferences(found schema.Comparison, from schema.Snapshot) {
	theirs := map[schema.ID]bool{}
	for _, v := range from.Versions {
		theirs[v.ID] = true
	}
	o.addVersions(omitOnlyHere, slices.DeleteFunc(slices.Clone(found.OnlyHere), func(v schema.Version) bool {
		return theirs[v.ID] || v.ID <= from.Highest
	}))
	o.addVersions(omitAbsent, found.Absent)
	o.addVersions(omitKept, found.Kept)
}

func versionName(v schema.Version) string {
	return fmt.Sprintf("%.80q version %d (id %d)", v.Subject, v.Number, v.ID)
}

// How many bytes of names a text lists, so that the node does not cut off what follows them.
const (
	namesInWarning = 600
	namesInPlan    = 3000
)

func listed(names []string, bytes int) string {
	for i, name := range names {
		if bytes -= len(name) + len(", "); bytes < 0 && i > 0 {
			return fmt.Sprintf("%s and %d more", strings.Join(names[:i], ", "), len(names)-i)
		}
	}
	return strings.Join(names, ", ")
}

// findingSubject is the Subject of the findings that are not ofRecords.
const findingSubject = "schemas"

func (o omissions) findings(nameBytes int) (all []mirror.Finding) {
	for _, kind := range slices.Sorted(maps.Keys(o)) {
		f := omissionTexts[kind]
		f.Subject, f.What = findingSubject, f.What+": "+listed(slices.Sorted(maps.Keys(o[kind])), nameBytes)
		if slices.Contains(ofRecords, kind) {
			f.Subject = mirror.SubjectSchemaIDs
		}
		all = append(all, f)
	}
	return all
}

func (o omissions) warnings() (all []string) {
	for _, f := range o.findings(namesInWarning) {
		all = append(all, fmt.Sprintf("%s: %s; %s", findingSubject, f.What, f.Remedy))
	}
	return all
}

// extras are the fields of a version or of a subject's settings that this registry does not store.
type extras struct {
	Metadata, DefaultMetadata, OverrideMetadata any
	RuleSet, DefaultRuleSet, OverrideRuleSet    any
	Alias, CompatibilityGroup, Normalize        any
}

func (e extras) omitted() (kinds []omission) {
	if isSet(e.RuleSet, e.DefaultRuleSet, e.OverrideRuleSet) {
		kinds = append(kinds, omitRules)
	}
	if isSet(e.Metadata, e.DefaultMetadata, e.OverrideMetadata) {
		kinds = append(kinds, omitMetadata)
	}
	if isSet(e.Alias, e.CompatibilityGroup, e.Normalize) {
		kinds = append(kinds, omitSetting)
	}
	return kinds
}

// isSet reports whether one of some JSON values has more than nulls, false, and empty texts, lists and objects.
func isSet(values ...any) bool {
	return slices.ContainsFunc(values, func(v any) bool {
		switch v := v.(type) {
		case map[string]any:
			return isSet(slices.Collect(maps.Values(v))...)
		case []any:
			return len(v) > 0
		}
		return v != nil && v != false && v != ""
	})
}
