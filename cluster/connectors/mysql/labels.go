package mysql

import "strings"

var labelEscapes = map[byte]byte{'0': 0, 'n': '\n', 'r': '\r', '\\': '\\'}

// enumLabels returns the labels in a column's type as the catalog writes it, such as enum('a','b'). Other types have none.
func enumLabels(columnType string) (labels []string) {
	rest, more := strings.CutPrefix(columnType, "enum('")
	for label := []byte{}; more && len(rest) > 1; {
		switch escaped, known := labelEscapes[rest[1]]; {
		case rest[0] == '\\' && known:
			label, rest = append(label, escaped), rest[2:]
		case rest[0] != '\'':
			label, rest = append(label, rest[0]), rest[1:]
		case rest[1] == '\'':
			label, rest = append(label, '\''), rest[2:]
		default:
			labels, label = append(labels, string(label)), label[:0]
			rest, more = strings.CutPrefix(rest, "','")
		}
	}
	return labels
}
