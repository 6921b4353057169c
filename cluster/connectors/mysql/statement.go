package mysql

import (
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// firstWords returns the first tokens of a statement as written, padded with "".
func firstWords(sql string) (words [5]string) {
	for i := range words {
		sql = skipSpace(sql)
		n := tokenLength(sql)
		words[i], sql = sql[:n], sql[n:]
	}
	return words
}

// tokens returns all tokens of a statement, including those in a version comment, /*!50100 like this */.
func tokens(sql string) (all []string) {
	sql = versioned.ReplaceAllString(sql, " $1 ")
	for sql = skipSpace(sql); sql != ""; sql = skipSpace(sql) {
		n := tokenLength(sql)
		all, sql = append(all, sql[:n]), sql[n:]
	}
	return all
}

var versioned = regexp.MustCompile(`(?s)/\*M?!\d*(.*?)\*/`)

func skipSpace(sql string) string {
	for {
		switch sql = strings.TrimLeft(sql, " \t\r\n\f\v"); {
		case strings.HasPrefix(sql, "/*"):
			_, sql, _ = strings.Cut(sql[2:], "*/")
		case strings.HasPrefix(sql, "#"), strings.HasPrefix(sql, "--"):
			_, sql, _ = strings.Cut(sql, "\n")
		default:
			return sql
		}
	}
}

func tokenLength(sql string) int {
	if sql == "" {
		return 0
	}
	if mark := sql[0]; mark == '`' || mark == '"' || mark == '\'' {
		for i := 1; i < len(sql); i++ {
			if sql[i] == '\\' && mark == '\'' {
				i++
			} else if sql[i] == mark {
				if i++; i == len(sql) || sql[i] != mark {
					return i
				}
			}
		}
		return len(sql)
	}
	if end := strings.IndexAny(sql, " \t\r\n\f\v.;`\"/#-',()="); end >= 0 {
		return max(end, 1)
	}
	return len(sql)
}

// truncated returns the table of TRUNCATE [TABLE] [DATABASE.]NAME.
func truncated(sql, database string) capture.Name {
	all := firstWords(sql)
	words := all[1:]
	if strings.EqualFold(words[0], "TABLE") {
		words = words[1:]
	}
	if words[1] == "." {
		return capture.Name{Space: unquote(words[0]), Table: unquote(words[2])}
	}
	return capture.Name{Space: database, Table: unquote(words[0])}
}

func unquote(word string) string {
	if len(word) < 2 || word[0] != '`' && word[0] != '"' {
		return word
	}
	return strings.ReplaceAll(word[1:len(word)-1], word[:1]+word[:1], word[:1])
}
