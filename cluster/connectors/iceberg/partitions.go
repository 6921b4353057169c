package iceberg

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/columns"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// partitionTerm is one item of iceberg.tables.default-partition-by.
type partitionTerm struct{ column, transform string }

var (
	// termForm matches COLUMN, FUNCTION(COLUMN) or FUNCTION(COLUMN, NUMBER), and the comma after it.
	termForm = regexp.MustCompile(`^\s*(?:(\w+)\s*\(\s*([^,()]*[^,()\s])\s*(?:,\s*([1-9]\d{0,8})\s*)?\)|([^,()]*[^,()\s]))\s*(?:,|$)`)

	errTerm = errors.New("takes none, or a list of COLUMN, year(COLUMN), month(COLUMN), day(COLUMN), hour(COLUMN), bucket(COLUMN, N) and " +
		"truncate(COLUMN, N)")
)

func parsePartitions(text string) (terms []partitionTerm, err error) {
	for text = strings.TrimSpace(text); text != "" && (terms != nil || text != "none"); {
		m := termForm.FindStringSubmatch(text)
		if m == nil {
			return nil, errTerm
		}
		term := partitionTerm{m[2], strings.TrimSuffix(strings.ToLower(m[1]), "s")} // days is day
		switch hasWidth := m[3] != ""; {
		case m[1] == "":
			term = partitionTerm{m[4], "identity"}
		case hasWidth && (term.transform == "bucket" || term.transform == "truncate"):
			term.transform += "[" + m[3] + "]"
		case hasWidth || !slices.Contains([]string{"identity", "year", "month", "day", "hour"}, term.transform):
			return nil, errTerm
		}
		if slices.Contains(terms, term) {
			return nil, errors.New("has an item twice")
		}
		terms, text = append(terms, term), strings.TrimSpace(text[len(m[0]):])
	}
	return terms, nil
}

// partitionFields binds a setting to the columns of a new table. If it is not set, an appended table has a partition for each day.
func partitionFields(setting string, upsert bool, fields []iceberg.Field) (all []iceberg.PartitionField, err error) {
	terms, err := parsePartitions(setting)
	if setting == "" && !upsert {
		terms = []partitionTerm{{columns.Timestamp, "day"}}
	}
	for i, term := range terms {
		source, found := fieldNamed(fields, term.column)
		if !found {
			return nil, fmt.Errorf("its first record has no value for the column %.100q of its partitions: correct %s, or skip that record",
				term.column, keyPartitionBy)
		}
		if _, err := cell.NewTransform(term.transform, source.Type); err != nil {
			return nil, fmt.Errorf("the column %.100q: %w: correct %s, or give the column its type with a transform or %s",
				term.column, err, keyPartitionBy, sqlSetting)
		}
		name := term.column
		if function, _, _ := strings.Cut(term.transform, "["); function != "identity" {
			name += "_" + function
			for columns.Index(fields, name) >= 0 || slices.ContainsFunc(all, func(f iceberg.PartitionField) bool { return f.Name == name }) {
				name += "_"
			}
		}
		all = append(all, iceberg.PartitionField{SourceID: source.ID, ID: iceberg.FirstPartitionID + i, Name: name, Transform: term.transform})
	}
	return all, err
}

// fieldNamed finds a column, or with dots a field of a struct.
func fieldNamed(fields []iceberg.Field, name string) (iceberg.Field, bool) {
	if at := columns.Index(fields, name); at >= 0 {
		return fields[at], true
	}
	outer, inner, _ := strings.Cut(name, ".")
	if at := columns.Index(fields, outer); at >= 0 && fields[at].Type.Kind == iceberg.Struct {
		return fieldNamed(fields[at].Type.Fields, inner)
	}
	return iceberg.Field{}, false
}
