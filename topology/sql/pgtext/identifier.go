package pgtext

import (
	"regexp"
	"slices"
	"strings"
)

// Keywords are those that PostgreSQL quotes as names, by their category in pg_get_keywords. The list is read-only.
var Keywords = []struct {
	Code  string
	Words []string
}{
	{"R", strings.Fields(`
		all analyse analyze and any array as asc asymmetric both case cast check collate column constraint create current_catalog
		current_date current_role current_time current_timestamp current_user default deferrable desc distinct do else end except
		false fetch for foreign from grant group having in initially intersect into lateral leading limit localtime
		localtimestamp not null offset on only or order placing primary references returning select session_user some symmetric
		table then to trailing true union unique user using variadic when where window with`)},
	{"T", strings.Fields(`
		authorization binary collation concurrently cross current_schema freeze full ilike inner is isnull join left like natural
		notnull outer overlaps right similar tablesample verbose`)},
	{"C", strings.Fields(`
		between bigint bit boolean char character coalesce dec decimal exists extract float greatest grouping inout int integer
		interval least national nchar none normalize nullif numeric out overlay position precision real row setof smallint
		substring time timestamp treat trim values varchar xmlattributes xmlconcat xmlelement xmlexists xmlforest xmlnamespaces
		xmlparse xmlpi xmlroot xmlserialize xmltable`)},
}

var plainName = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)

// QuoteIdentifier is quote_ident.
func QuoteIdentifier(name string) string {
	plain := plainName.MatchString(name)
	for _, category := range Keywords {
		plain = plain && !slices.Contains(category.Words, name)
	}
	if plain {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
