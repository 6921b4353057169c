package protobuf

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/millstream-io/millstream/state/schema"
)

// Language reads Protobuf schemas as *Schema.
type Language struct{}

// Schema is a valid Protobuf schema.
type Schema struct {
	File linker.File
	text string
}

// Descriptor returns File, for callers that must not link the parser.
func (s *Schema) Descriptor() protoreflect.FileDescriptor { return s.File }

// ownName is the name of the file being parsed, which errors show.
const ownName = "(schema)"

// Parse implements schema.Language.
func (Language) Parse(text string, referenced []schema.Source) (schema.Parsed, error) {
	text = strings.TrimPrefix(text, "\ufeff")
	if sent := serialized(text); sent != nil {
		var err error
		if text, err = textOf(sent, referenced); err != nil {
			return nil, err
		}
	}
	if err := bounded(text); err != nil {
		return nil, err
	}
	file, err := compile(protocompile.SearchResult{Source: strings.NewReader(text)}, referenced)
	if err != nil {
		return nil, err
	}
	return &Schema{file, text}, nil
}

// textOf returns the text of a descriptor. The compiler validates only texts. It assumes that a descriptor is complete, and its
// result panics when a missing part is accessed.
func textOf(sent *descriptorpb.FileDescriptorProto, referenced []schema.Source) (text string, err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("the descriptor lacks a part that protoc would have written; send the text of the file")
		}
	}()
	file, err := compile(protocompile.SearchResult{Proto: sent}, referenced)
	if err != nil {
		return "", err
	}
	return write(file)
}

// serialized returns nil if text is not a descriptor in base64. The text of a file never is, since it has a space or a semicolon.
func serialized(text string) *descriptorpb.FileDescriptorProto {
	var file descriptorpb.FileDescriptorProto
	b, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil || (proto.UnmarshalOptions{RecursionLimit: maxNesting}).Unmarshal(b, &file) != nil {
		return nil
	}
	file.Name, file.SourceCodeInfo = new(ownName), nil
	// Python's generated code omits the default JSON names, and the compiler would treat them as empty.
	_ = walk.DescriptorProtos(&file, func(_ protoreflect.FullName, d proto.Message) error {
		if field, ok := d.(*descriptorpb.FieldDescriptorProto); ok && field.JsonName == nil {
			field.JsonName = new(camelCase(field.GetName()))
		}
		return nil
	})
	return &file
}

func compile(own protocompile.SearchResult, referenced []schema.Source) (linker.File, error) {
	texts := map[string]string{}
	for _, s := range referenced {
		texts[s.Name] = s.Text
	}
	find := func(name string) (protocompile.SearchResult, error) {
		if name == ownName {
			return own, nil
		}
		text, ok := texts[name]
		if !ok {
			text, ok = builtIn(name)
		}
		if !ok {
			return protocompile.SearchResult{}, fmt.Errorf("no reference is called %q; register that file, and refer to it", name)
		}
		return protocompile.SearchResult{Source: strings.NewReader(text)}, nil
	}
	c := protocompile.Compiler{Resolver: protocompile.WithStandardImports(protocompile.ResolverFunc(find)), MaxParallelism: 1}
	files, err := c.Compile(context.Background(), ownName)
	if err != nil {
		return nil, err
	}
	return files[0], nil
}

// maxNesting bounds the nesting of brackets.
const maxNesting = 200

func bounded(text string) error {
	for i, depth := 0, 0; i < len(text); i++ {
		skipTo := func(end string) {
			if n := strings.Index(text[i+2:], end); n >= 0 {
				i += 1 + n + len(end)
			} else {
				i = len(text)
			}
		}
		switch c := text[i]; {
		case strings.HasPrefix(text[i:], "//"):
			skipTo("\n")
		case strings.HasPrefix(text[i:], "/*"):
			skipTo("*/")
		case c == '"' || c == '\'':
			for i++; i < len(text) && text[i] != c && text[i] != '\n'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case c == '{' || c == '[' || c == '<':
			if depth++; depth > maxNesting {
				return fmt.Errorf("it is more than %d levels deep", maxNesting)
			}
		case c == '}' || c == ']' || c == '>':
			depth = max(0, depth-1)
		}
	}
	return nil
}

// Identity implements schema.Language. Comments and white space are ignored.
func (Language) Identity(text string) string {
	if bounded(text) != nil {
		return text
	}
	errs := reporter.NewHandler(nil)
	tree, err := parser.Parse(ownName, strings.NewReader(text), errs)
	if err != nil {
		return text
	}
	unlinked, err := parser.ResultFromAST(tree, false, errs)
	if err != nil {
		return text
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(unlinked.FileDescriptorProto())
	if err != nil {
		return text
	}
	return string(b)
}

// Text implements schema.Parsed.
func (s *Schema) Text() string { return s.text }

// Serialized returns the FileDescriptorProto in base64.
func (s *Schema) Serialized() (string, error) {
	file := protodesc.ToFileDescriptorProto(s.File)
	file.Name = new("default") // as clients know it
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
	return base64.StdEncoding.EncodeToString(b), err
}
