package cli

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
)

const propertySpaces = " \t\f"

// propertyTree parses Java properties, the format of Kafka Connect's files. Lines end in \n. Trailing spaces of a value are
// dropped, as in Kafka.
func propertyTree(text string) (any, error) {
	all := map[string]any{}
	var entry strings.Builder
	number := 0
	for line := range strings.SplitSeq(text+"\n", "\n") {
		number++
		line = strings.TrimLeft(line, propertySpaces)
		if entry.Len() == 0 && (line == "" || line[0] == '#' || line[0] == '!') {
			continue
		}
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 1 {
			entry.WriteString(line[:len(line)-1])
			continue
		}
		entry.WriteString(line)
		key, rest, keyOK := unescapeProperty(entry.String(), "=:"+propertySpaces)
		rest = strings.TrimLeft(rest, propertySpaces)
		if rest != "" && (rest[0] == '=' || rest[0] == ':') {
			rest = strings.TrimLeft(rest[1:], propertySpaces)
		}
		value, _, valueOK := unescapeProperty(rest, "")
		if !keyOK || !valueOK {
			return nil, fmt.Errorf(`line %d has \u without four hexadecimal digits; a backslash is written twice`, number)
		}
		all[key] = value
		entry.Reset()
	}
	return all, nil
}

// unescapeProperty reads up to the first unescaped character that is in ends.
func unescapeProperty(text, ends string) (read, rest string, ok bool) {
	var units []uint16
	kept := 0 // the length without trailing unescaped spaces
	escaped, skip := false, 0
	for i, r := range text {
		switch {
		case skip > 0:
			skip--
			continue
		case !escaped && r == '\\':
			escaped = true
			continue
		case !escaped && strings.ContainsRune(ends, r):
			return string(utf16.Decode(units)), text[i:], true
		case escaped && r == 'u':
			unit, err := strconv.ParseUint(text[i+1:min(i+5, len(text))], 16, 16)
			if err != nil || i+5 > len(text) {
				return "", "", false
			}
			units, skip = append(units, uint16(unit)), 4
		case escaped && strings.ContainsRune("tnrf", r):
			units = append(units, uint16("\t\n\r\f"[strings.IndexRune("tnrf", r)]))
		default:
			units = utf16.AppendRune(units, r)
		}
		if escaped || !strings.ContainsRune(propertySpaces, r) {
			kept = len(units)
		}
		escaped = false
	}
	return string(utf16.Decode(units[:kept])), "", true
}
