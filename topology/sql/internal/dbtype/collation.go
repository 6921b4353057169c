package dbtype

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// Fold says which characters a collation of MySQL takes for equal. Its text is stored. A Fold must not equate what the database tells
// apart, because that would merge rows with different primary keys.
type Fold string

// The folds. Each includes those before it.
const (
	NoFold      Fold = ""
	FoldCase    Fold = "case"    // the cases of an ASCII letter
	FoldAccents Fold = "accents" // and its accented forms
	FoldUCA     Fold = "uca"     // the Unicode Collation Algorithm, which also ignores control characters
)

// Collation is how text is compared. The zero Collation compares bytes, and yields to any other.
type Collation struct {
	Name      string    `json:"name,omitempty"`
	Fold      Fold      `json:"fold,omitempty"`
	PadSpace  bool      `json:"pad_space,omitempty"`  // the shorter text is compared as if spaces followed it
	ASCIICase bool      `json:"ascii_case,omitempty"` // only ASCII letters have an upper and a lower case
	Explicit  bool      `json:"explicit,omitempty"`   // it comes from COLLATE
	Equality  Exactness `json:"equality,omitempty"`
	Order     Exactness `json:"order,omitempty"`
	// Doubt completes the warning "the order of …". Only plans that are bound for their warnings have it: see debezium.Doubt.
	Doubt string `json:"-"`
}

// PostgresCollation describes a deterministic collation of a database in UTF-8, by its locales for order and for letter case.
func PostgresCollation(order, letters string) Collation {
	c := Collation{Name: order, ASCIICase: letters == "C" || letters == "POSIX"}
	if !slices.Contains([]string{"C", "POSIX", "C.UTF8", "C.UTF-8", "UCS_BASIC", "PG_UNICODE_FAST"}, strings.ToUpper(order)) {
		c.Order = Never
	}
	return c
}

// MySQLCollation describes a collation of MySQL or MariaDB, such as utf8mb4_general_ci.
func MySQLCollation(name string) Collation {
	charset, family, _ := strings.Cut(strings.Replace(name, "_nopad", "", 1), "_")
	pads := !strings.Contains(name, "_nopad") && !strings.Contains(name, "_0900")
	c := Collation{Name: name, PadSpace: pads, Equality: Covered, Order: Covered}
	switch unicode := strings.HasPrefix(charset, "utf8"); {
	case name == "":
		return Collation{}
	case strings.HasSuffix(family, "bin"):
		if c.Equality = Always; unicode {
			c.Order = Always
		}
	case unicode && family == "general_ci":
		c.Fold = FoldAccents
	case charset == "latin1" && family == "swedish_ci", charset == "ascii" && family == "general_ci":
		c.Fold = FoldCase
	case family == "0900_ai_ci", family == "uca1400_ai_ci":
		c.Fold = FoldUCA
	case family == "unicode_ci", family == "unicode_520_ci": // earlier versions order punctuation in other ways
		c.Fold, c.Order = FoldUCA, Never
	default:
		c.Equality, c.Order = Never, Never
	}
	return c
}

// Merge returns the collation of an operation on text of two collations.
func (c Collation) Merge(o Collation) Collation {
	switch binary, otherBinary := strings.HasSuffix(c.Name, "_bin"), strings.HasSuffix(o.Name, "_bin"); {
	case c == o, o.Name == "", c.Explicit:
		return c
	case c.Name == "", o.Explicit, otherBinary && !binary:
		return o
	case binary && !otherBinary:
		return c
	case c.Fold != o.Fold || c.PadSpace != o.PadSpace:
		return Collation{Name: "that two collations give together", Equality: Never, Order: Never}
	case o.Order > c.Order || o.Equality > c.Equality:
		return o
	}
	return c
}

// Lower returns s in lower case.
func (c Collation) Lower(s string) string {
	if c.ASCIICase {
		return lowerASCII(s)
	}
	return strings.ToLower(s)
}

func lowerASCII(s string) string { return switchCase(s, 'A') }

// UpperASCII returns s with its ASCII letters in upper case.
func UpperASCII(s string) string { return switchCase(s, 'a') }

// switchCase changes the case of the 26 letters from first on.
func switchCase(s string, first byte) string {
	var changed []byte
	for i := range len(s) {
		if s[i]-first < 26 {
			if changed == nil {
				changed = []byte(s)
			}
			changed[i] ^= 'a' - 'A'
		}
	}
	if changed == nil {
		return s
	}
	return string(changed)
}

func isASCII(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// baseLetters has the ASCII letter of each character from U+00C0 on that is such a letter with an accent, and else a dot.
const baseLetters = "AAAAAA.CEEEEIIII.NOOOOO..UUUUY..AAAAAA.CEEEEIIII.NOOOOO..UUUUY.YAAAAAACCCCCCCCDD..EEEEEEEEEEGGGG" +
	"GGGGHH..IIIIIIIII...JJKK.LLLLLL....NNNNNN...OOOOOO..RRRRRRSSSSSSSSTTTT..UUUUUUUUUUUUWWYYYZZZZZZ."

// FoldLetters folds s character by character, as LIKE compares it.
func (c Collation) FoldLetters(s string) string {
	if c.Fold == NoFold {
		return s
	}
	if s = UpperASCII(s); c.Fold == FoldCase || isASCII(s) {
		return s
	}
	return strings.Map(func(r rune) rune {
		if i := int(r) - 0xc0; i >= 0 && i < len(baseLetters) && baseLetters[i] != '.' {
			return rune(baseLetters[i])
		}
		return r
	}, s)
}

func (c Collation) canonical(s string) string {
	switch s = c.FoldLetters(s); c.Fold {
	case FoldAccents:
		s = strings.ReplaceAll(s, "ß", "S")
	case FoldUCA:
		s = strings.Map(func(r rune) rune {
			if r < '\t' || r > '\r' && r < ' ' || r == 0x7f {
				return -1
			}
			return r
		}, strings.ReplaceAll(s, "ß", "SS"))
	}
	if c.PadSpace {
		return strings.TrimRight(s, " ")
	}
	return s
}

// ucaOrder has the ASCII characters after the space, in the order of the Unicode Collation Algorithm 9 to 14.
const ucaOrder = "_-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"

// With PadSpace a text ends in endless spaces, so "a\t" < "a" < "a b". In a key, a mark after each space tells what ends its run.
const (
	beforeLower = iota + 1
	beforeEnd
	beforeHigher
)

func (c Collation) key(s string) string {
	if s = c.canonical(s); !c.PadSpace && c.Fold != FoldUCA {
		return s
	}
	key, spaces := make([]byte, 0, len(s)+8), 0
	for _, b := range []byte(s) {
		mark := byte(beforeHigher)
		switch {
		case b == ' ' && c.PadSpace:
			spaces++
			continue
		case b < ' ':
			mark = beforeLower
		case b < utf8.RuneSelf && c.Fold == FoldUCA:
			b = byte(' ' + 1 + strings.IndexByte(ucaOrder, b))
		}
		for ; spaces > 0; spaces-- {
			key = append(key, ' ', mark)
		}
		key = append(key, b)
	}
	if c.PadSpace {
		key = append(key, ' ', beforeEnd)
	}
	return string(key)
}
