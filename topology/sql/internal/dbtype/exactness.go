package dbtype

import (
	"cmp"
	"fmt"
	"strings"
)

// Exactness says for which values an operation gives the database's result. Its numbers are stored.
type Exactness int

// The degrees of exactness, from the best.
const (
	Always  Exactness = iota
	Covered           // for the values that Rules.Covers accepts
	Never
)

// Use is what a statement does with a value. Its text begins a warning.
type Use string

// The uses. Any other text is the name of a function, and is never exact.
const (
	Equality Use = "the equality"
	Order    Use = "the order"
	// ShortYear is the comparison of a MySQLYear with a constant that its database may convert first.
	ShortYear Use = "a comparison"
)

// Exactness returns how exact a use of the type is.
func (r *Rules) Exactness(use Use) Exactness {
	switch {
	case r == nil:
		return Always
	case use != Equality && use != Order, r.Is(Opaque, Incomparable), use == Order && r.Class == Unordered:
		return Never
	case use == Order && r.Is(Enum, MySQLEnum, Money, Inet, CIDR):
		return Covered
	case use == Order && r.Is(Text, Char, CIText, JSON):
		return r.Collation.Order
	case r.collated(), r.Class == CIText:
		return r.Collation.Equality
	}
	return Always
}

// NeedsASCII reports whether a use is Covered for ASCII text. The other Covered uses are exact for all valid values.
func (r *Rules) NeedsASCII(use Use) bool {
	return r.Exactness(use) == Covered && (use == Equality || r.Is(Text, Char, CIText, JSON))
}

// Covers reports whether a use that is Covered is exact for a value.
func (r *Rules) Covers(use Use, s string) bool {
	if r.NeedsASCII(use) {
		return isASCII(s)
	}
	return !strings.HasPrefix(r.Key(s), unknownKey)
}

// Warning explains a use that is not Always exact. It reveals no value.
func (r *Rules) Warning(use Use) string {
	if r = r.Copy(); r.Doubted() {
		return fmt.Sprintf("%s of %s", use, r.Collation.Doubt)
	}
	if use == ShortYear {
		return "a comparison of a YEAR may differ from the database's, which often reads 20 as 2020 and rounds fractions; " +
			"write the year with four digits, or cast the column to int"
	}
	const toBytes = `write COLLATE "C" to compare bytes`
	subject, detail := "the type "+cmp.Or(r.Name, string(r.Class)), "; it is treated as its record holds it: cast it to a type that fits"
	if r.NeedsASCII(use) || r.Is(Text, Char) || r.Is(CIText, JSON) && use == Order {
		subject, detail = "text with the collation "+r.Collation.Name, "; "+toBytes
	}
	switch {
	case r.Name == TwoDigitYear:
		detail = "; it has all four digits here, and two there: change the column to YEAR in the database"
	case r.Misread():
		detail = "; it is text with two decimals, which its currency does not have: change the column to numeric in the database"
	case r.NeedsASCII(use):
		detail = " for characters outside ASCII; " + toBytes
	case r.Exactness(use) == Covered:
		detail = ", because its declaration does not know one of the values, which sorts last; declare the table again"
	}
	return fmt.Sprintf("%s of %s may differ from the database's%s", use, subject, detail)
}

// Doubted reports whether the rules only stand for a warning.
func (r *Rules) Doubted() bool { return r != nil && r.Collation.Doubt != "" }

// TwoDigitYear is the Name of MariaDB's YEAR(2), which is Opaque.
const TwoDigitYear = "year(2)"

// Misread reports whether records have other values than the database shows: amounts whose decimal point is misplaced, or years with
// their century.
func (r *Rules) Misread() bool {
	return r.Is(Opaque) && (strings.HasPrefix(r.Name, "money with lc_monetary") || r.Name == TwoDigitYear)
}

// Bytewise returns the rules for a statement that can only compare bytes. They have no keys, and admit what is lost.
func (r *Rules) Bytewise() *Rules {
	const where = " in a continuous statement of the dialect ksql"
	switch {
	case !r.Keyed():
		return r
	case r.Class == UUID, r.IsReal():
		return nil
	case r.Class == Text:
		return &Rules{Collation: Collation{Name: r.Collation.Name + where, Equality: Never, Order: Never}}
	case r.Class == Enum:
		return &Rules{Class: Unordered, Name: r.Name + where}
	}
	return &Rules{Class: Incomparable, Name: cmp.Or(r.Name, string(r.Class)) + where}
}
