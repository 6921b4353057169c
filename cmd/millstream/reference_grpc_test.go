//go:build node || integration

package main

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/millstream-io/millstream/tests/reference"
)

const (
	referenceFolder = repository + "/docs/reference/"
	apiFolder       = "proto/api/v1"
	apiPackage      = "millstream.api.v1"
)

// Goal: the reference has every service, call, message and enum of the gRPC API, with its comments. Method: compile the .proto files,
// generate the page, and compare.
func TestReferenceOfGRPC(t *testing.T) {
	var names []string
	for _, name := range filesIn(t, apiFolder, ".proto") {
		names = append(names, apiFolder+"/"+name)
	}
	compiler := protocompile.Compiler{
		Resolver:       protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: []string{repository}}),
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	files, err := compiler.Compile(t.Context(), names...)
	if err != nil {
		t.Fatal(err)
	}
	p := reference.New("gRPC API", "the .proto files in "+apiFolder)
	p.Paragraph("The gRPC listener, by default on `127.0.0.1:7070`, serves the package `" + apiPackage + "`. Generate a client from the\n" +
		"[.proto files](../../" + apiFolder + "), with the root of the repository as the import path. [Errors](errors.md) lists the error codes.")
	var index [][]string
	for _, f := range files {
		for _, s := range items(f.Services()) {
			summary, _, _ := strings.Cut(strings.Join(strings.Fields(commentOf(s)), " ")+" ", ". ")
			index = append(index, []string{"[" + string(s.Name()) + "](#service-" + strings.ToLower(string(s.Name())) + ")", summary})
		}
	}
	p.Table("service, purpose", index)
	for _, f := range files {
		p.Heading(2, path.Base(f.Path()))
		for _, s := range items(f.Services()) {
			writeService(p, s)
		}
		writeTypes(p, f.Messages(), f.Enums())
	}
	p.Keep(t, referenceFolder+"grpc.md")
}

// descriptors is a list of protoreflect.
type descriptors[T any] interface {
	Len() int
	Get(int) T
}

func items[T any](list descriptors[T]) (all []T) {
	for i := range list.Len() {
		all = append(all, list.Get(i))
	}
	return all
}

// commentOf returns the comments before and after a declaration as Markdown.
func commentOf(d protoreflect.Descriptor) string {
	at := d.ParentFile().SourceLocations().ByDescriptor(d)
	var lines []string
	for line := range strings.Lines(at.LeadingComments + at.TrailingComments) {
		lines = append(lines, strings.TrimPrefix(line, " "))
	}
	return reference.Text(strings.Join(lines, ""))
}

func shortName(d protoreflect.Descriptor) string {
	return strings.TrimPrefix(string(d.FullName()), apiPackage+".")
}

func linkTo(d protoreflect.Descriptor) string {
	if d.ParentFile().Package() != apiPackage {
		return string(d.FullName())
	}
	return "[" + shortName(d) + "](#" + strings.ToLower(strings.ReplaceAll(shortName(d), ".", "")) + ")"
}

func writeService(p *reference.Page, s protoreflect.ServiceDescriptor) {
	p.Heading(3, "Service "+shortName(s))
	p.Paragraph(commentOf(s))
	stream := map[bool]string{true: "stream of "}
	var rows [][]string
	for _, m := range items(s.Methods()) {
		rows = append(rows, []string{
			reference.Code(string(m.Name())), stream[m.IsStreamingClient()] + linkTo(m.Input()),
			stream[m.IsStreamingServer()] + linkTo(m.Output()), commentOf(m),
		})
	}
	p.Table("call, request, response, meaning", rows)
}

func writeTypes(p *reference.Page, messages protoreflect.MessageDescriptors, enums protoreflect.EnumDescriptors) {
	for _, m := range items(messages) {
		if m.IsMapEntry() {
			continue
		}
		p.Heading(4, shortName(m))
		p.Paragraph(commentOf(m))
		var rows [][]string
		for _, f := range items(m.Fields()) {
			rows = append(rows, []string{reference.Code(string(f.Name())), fmt.Sprint(f.Number()), fieldType(f), commentOf(f)})
		}
		if p.Table("field, number, type, meaning", rows); rows == nil {
			p.Paragraph("It has no fields.")
		}
		for _, o := range items(m.Oneofs()) {
			if comment := commentOf(o); comment != "" && !o.IsSynthetic() {
				p.Paragraph(reference.Code(string(o.Name())) + ": " + comment)
			}
		}
		writeTypes(p, m.Messages(), m.Enums())
	}
	for _, e := range items(enums) {
		p.Heading(4, shortName(e))
		p.Paragraph(commentOf(e))
		var rows [][]string
		for _, v := range items(e.Values()) {
			rows = append(rows, []string{reference.Code(string(v.Name())), fmt.Sprint(v.Number()), commentOf(v)})
		}
		p.Table("value, number, meaning", rows)
	}
}

func fieldType(f protoreflect.FieldDescriptor) string {
	name := f.Kind().String()
	switch {
	case f.IsMap():
		return "map from " + fieldType(f.MapKey()) + " to " + fieldType(f.MapValue())
	case f.Message() != nil:
		name = linkTo(f.Message())
	case f.Enum() != nil:
		name = linkTo(f.Enum())
	}
	switch {
	case f.IsList():
		return "repeated " + name
	case f.HasOptionalKeyword():
		return "optional " + name
	case f.ContainingOneof() != nil:
		return name + ", in oneof " + reference.Code(string(f.ContainingOneof().Name()))
	}
	return name
}
