package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/state/schema"
)

func schemaFileFlags() []urfave.Flag {
	return []urfave.Flag{
		&urfave.StringFlag{Name: "type", Usage: "`TYPE` of the schema: avro, protobuf or json"},
		&urfave.StringSliceFlag{
			Name: "ref", Usage: "`NAME=SUBJECT[:VERSION]` of a schema that this one references, as a type, an import or a $ref; may be repeated",
		},
	}
}

// schemaTypes maps the values of --type, and file extensions, to schema types.
var schemaTypes = map[string]schema.Type{
	"avro": schema.Avro, "protobuf": schema.Protobuf, "proto": schema.Protobuf, "json": schema.JSON, "json-schema": schema.JSON,
	".avsc": schema.Avro, ".proto": schema.Protobuf,
}

// readSchema reads the FILE of a command, and its options.
func (s *shell) readSchema(c *urfave.Context) (offered schema.Schema, err error) {
	if err := schemaWords(c, 2, 2); err != nil {
		return offered, err
	}
	offered.Type = schemaTypes[strings.ToLower(c.String("type"))]
	if offered.Type == "" && c.IsSet("type") {
		return offered, usage("unknown type %q for --type", c.String("type")).hint("avro, protobuf or json")
	}
	for _, word := range c.StringSlice("ref") {
		name, subject, _ := strings.Cut(word, "=")
		ref := schema.Reference{Name: name, Subject: subject, Number: schema.Latest}
		if at := strings.LastIndex(subject, ":"); at >= 0 {
			if n, err := schema.ParseNumber(subject[at+1:]); err == nil {
				ref.Subject, ref.Number = subject[:at], n
			}
		}
		if ref.Name == "" || ref.Subject == "" {
			return offered, usage("--ref %q is not a valid reference", word).hint("--ref NAME=SUBJECT, or --ref NAME=SUBJECT:VERSION")
		}
		offered.References = append(offered.References, ref)
	}
	name := c.Args().Get(1)
	if offered.Text, err = s.schemaText(name); err != nil {
		return offered, err
	}
	offered.Type = cmp.Or(offered.Type, schemaTypes[strings.ToLower(filepath.Ext(name))], typeOfText(offered.Text))
	if offered.Type == "" {
		return offered, usage("the type of the schema is not known").because("it cannot be detected from the file's name or content").
			hint("--type avro, protobuf or json")
	}
	return offered, nil
}

func (s *shell) schemaText(name string) (string, error) {
	text, err := s.readAtMost(schema.MaxSchemaBytes, name, "a schema", "register its parts, and name them with --ref")
	if err == nil && strings.TrimSpace(text) == "" {
		return "", cannotRead(name, "a schema").because("it is empty")
	}
	return text, err
}

var protobufLine = regexp.MustCompile(`(?m)^\s*(syntax|edition|package|import|message|enum)\b`)

// typeOfText detects the type of a schema from its text. It returns "" if it cannot.
func typeOfText(text string) schema.Type {
	switch strings.TrimSpace(text)[0] {
	case '[', '"':
		return schema.Avro
	case '{':
	default:
		if protobufLine.MatchString(text) {
			return schema.Protobuf
		}
		return ""
	}
	var top map[string]any
	if json.Unmarshal([]byte(text), &top) != nil {
		return schema.Avro // whichever type was meant, the registry reports where the JSON is invalid
	}
	kind, _ := top["type"].(string)
	switch {
	case top["$schema"] != nil, top["properties"] != nil, slices.Contains([]string{"object", "integer", "number"}, kind):
		return schema.JSON
	case slices.Contains([]string{"record", "enum", "fixed", "map", "int", "long", "float", "double", "bytes"}, kind):
		return schema.Avro
	}
	return ""
}

// schemaLines formats a schema for people.
func schemaLines(s schema.Schema) []string {
	var indented bytes.Buffer
	if s.Type != schema.Protobuf && json.Indent(&indented, []byte(s.Text), "", "  ") == nil {
		s.Text = indented.String()
	}
	return strings.Split(strings.TrimSpace(strings.ReplaceAll(s.Text, "\r\n", "\n")), "\n")
}

// printSchema prints lines after a prefix. Control characters are escaped only on a terminal, so that output to a file remains a
// valid schema.
func (s *shell) printSchema(mark string, lines ...string) {
	for _, line := range lines {
		if isTerminal(s.Stdout) || mark != "" {
			line = printable(strings.ReplaceAll(line, "\t", "    "))
		}
		fmt.Fprintln(s.Stdout, mark+line)
	}
}
