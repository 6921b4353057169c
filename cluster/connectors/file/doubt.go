package file

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// doubt is a reason why the presumed header row may not be the header. It reveals no cell.
type doubt struct {
	why string
	// first means that the row is the file's first, so a file that was already read with this header can continue with it.
	first bool
}

// headerDoubt requires evidence for each row that is skipped: the header must not look like the data in its columns, and the rows
// above it must be a title.
func headerDoubt(rows []topRow, at int) *doubt {
	header, below := rows[at], rows[at+1:]
	names := header.cells[:extent(header.cells)]
	column := likeData(names, below)
	switch {
	case column > 0 && at == 0 && !header.afterBroken:
		return &doubt{first: true, why: fmt.Sprintf("its row 1 may be data, since cell %d is like the values of a column: "+
			"name the columns in csv.columns, or set csv.header.row=1 if that row is the header", column)}
	case header.afterBroken && (column > 0 || !likeNames(names, below)):
		return &doubt{why: "a row at its top, which may be the header, has a quote that is not closed where its cell ends: " +
			"correct that, or set csv.escape or csv.quote"}
	case at > 0 && (column > 0 || !belowTitle(rows, at)):
		return &doubt{why: fmt.Sprintf("its row %d may be the header below a title, or data below a shorter header: set csv.header.row "+
			"to the header's row; name the columns in csv.columns if it lacks some; set csv.delimiter=none if there is one column", at+1)}
	case len(below) == 0 || !likeNames(below[0].cells, below[1:]) || likeData(below[0].cells, below[1:]) > 0:
	case strings.HasPrefix(names[0], "#"):
		return &doubt{why: fmt.Sprintf("its row %d begins with #, so row %d may be the header: set csv.comment=#, or csv.header.row", at+1, at+2)}
	case filled(names[1:]) < len(names[1:]) && filled(below[0].cells) == len(below[0].cells):
		return &doubt{why: fmt.Sprintf("its row %d has gaps, so row %d may be the header: say which in csv.header.row", at+1, at+2)}
	}
	return nil
}

// belowTitle reports whether the shorter rows above a row are a title, and not the header and first rows of the table.
func belowTitle(rows []topRow, at int) bool {
	header, below := rows[at], rows[at+1:]
	switch {
	case header.afterEmpty && (len(below) == 0 || !below[0].afterEmpty):
		return true
	case !slices.ContainsFunc(rows[:at], func(r topRow) bool { return !strings.HasPrefix(r.cells[0], "#") || len(r.cells) > 1 }):
		return true
	case len(rows[at-1].cells) == 1 && spaced(header.cells): // as commas in the text of a single column are
		return false
	}
	return likeNames(header.cells, below)
}

// likeData is the number of a cell that is like the cells below it; 0 if there is none.
func likeData(cells []string, below []topRow) int {
	years := areYears(cells)
	for i, cell := range cells {
		kind, others := kindOf(cell), columnOf(below, i, cells)
		switch {
		case kind == kindEmpty:
		case years && isYear(cell) && (len(others) == 0 || slices.ContainsFunc(others, func(o string) bool { return !isYear(o) })):
		case len(others) == 0 && (kind == kindNumber || kind == kindDate && len(below) == 0),
			kind == kindWord && slices.Contains(others, strings.TrimSpace(cell)),
			kind != kindWord && slices.ContainsFunc(others, func(o string) bool { return kindOf(o) == kind }):
			return i + 1
		}
	}
	return 0
}

// likeNames reports whether a cell is text above a column that mostly has values of a type.
func likeNames(cells []string, below []topRow) bool {
	for i, cell := range cells {
		if kind := kindOf(cell); kind == kindEmpty || typed(kind) {
			continue
		}
		others, n := columnOf(below, i, cells), 0
		for _, o := range others {
			if typed(kindOf(o)) {
				n++
			}
		}
		if n > 0 && 2*n >= len(others) {
			return true
		}
	}
	return false
}

// columnOf returns the non-empty cells of a column, without repetitions of the header.
func columnOf(rows []topRow, i int, header []string) (cells []string) {
	for _, r := range rows {
		again := slices.EqualFunc(r.cells[:extent(r.cells)], header[:extent(header)], func(a, b string) bool {
			return strings.TrimSpace(strings.TrimPrefix(a, "\ufeff")) == strings.TrimSpace(b)
		})
		if i < len(r.cells) && !again && kindOf(r.cells[i]) != kindEmpty {
			cells = append(cells, strings.TrimSpace(r.cells[i]))
		}
	}
	return cells
}

// areYears reports whether the numbers among cells are a series of years, which name columns in many tables.
func areYears(cells []string) bool {
	var years []int
	for _, cell := range cells {
		if year, _ := strconv.Atoi(strings.TrimSpace(cell)); isYear(cell) {
			years = append(years, year)
		} else if kindOf(cell) == kindNumber {
			return false
		}
	}
	if len(years) < 2 {
		return false
	}
	step := years[1] - years[0]
	for i := range years[1:] {
		if years[i+1]-years[i] != step {
			return false
		}
	}
	return step == 1 || step == -1 || step != 0 && len(years) > 2
}

func isYear(cell string) bool {
	year, err := strconv.Atoi(strings.TrimSpace(cell))
	return err == nil && 1800 <= year && year <= 2200
}

// The kinds of cells. The kind of a code such as A-17 is its letters, with one 0 for each number.
const (
	kindEmpty   = ""
	kindWord    = "word"
	kindNumber  = "number"
	kindDate    = "date"
	kindTruth   = "truth"
	kindAddress = "address"
	kindHex     = "hex"
	kindCounted = "counted" // text that begins with a digit
)

func typed(kind string) bool {
	return kind == kindNumber || kind == kindDate || kind == kindTruth || kind == kindAddress || kind == kindHex
}

var (
	digitsPattern   = regexp.MustCompile(`\d+`)
	exponentPattern = regexp.MustCompile(`^[-+]?[\d.,]+[eE][-+]?\d+$`)
	datePattern     = regexp.MustCompile(`^\d+([-/:]\d|\.\d+\.\d|[- ]\pL{3,9}\.?[- ]\d)|^\pL{3,9}\.? \d\d?, \d{4}`)
	addressPattern  = regexp.MustCompile(`^(\S+@\S+\.\S+|\w+://\S+)$`)
	hexPattern      = regexp.MustCompile(`^[0-9a-fA-F-]{16,}$`)
)

func kindOf(cell string) string {
	switch cell = strings.TrimSpace(cell); strings.ToLower(cell) {
	case "", "-", "na", "n/a", "nan", "null", "none", `\n`:
		return kindEmpty
	case "true", "false":
		return kindTruth
	}
	switch {
	case addressPattern.MatchString(cell):
		return kindAddress
	case !digitsPattern.MatchString(cell):
		return kindWord
	case hexPattern.MatchString(cell) && strings.ContainsFunc(cell, unicode.IsLetter):
		return kindHex
	case datePattern.MatchString(cell):
		return kindDate
	case !strings.ContainsFunc(cell, unicode.IsLetter), exponentPattern.MatchString(cell):
		return kindNumber
	case '0' <= cell[0] && cell[0] <= '9':
		return kindCounted
	}
	return digitsPattern.ReplaceAllString(cell, "0")
}
