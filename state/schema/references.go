package schema

import (
	"slices"
	"strings"
)

// offered parses a schema that a client has sent, and returns its stored form.
func (r *Registry) offered(s Schema) (Schema, Parsed, error) {
	s.Type, s.References = Type(strings.ToUpper(string(s.language()))), slices.Clone(s.References)
	switch {
	case len(s.Text) > MaxSchemaBytes:
		return s, nil, Refuse(SchemaTooLarge, "the schema has %d bytes, and may have %d; make references of its parts",
			len(s.Text), MaxSchemaBytes)
	case strings.TrimSpace(s.Text) == "":
		return s, nil, Refuse(InvalidSchema, "the schema is empty; send its text as a string in the field schema")
	case len(s.References) > MaxReferenced:
		return s, nil, tooManyReferenced()
	}
	for i, ref := range s.References {
		v, err := r.Version(ref.Subject, ref.Number, NotDeleted)
		switch {
		case err != nil:
			return s, nil, Refuse(InvalidSchema, "the reference %.200q leads nowhere: %v", ref.Name, err)
		case v.Type != s.Type:
			return s, nil, Refuse(InvalidSchema, "the reference %.200q leads to %s, and the schema is %s", ref.Name, v.Type, s.Type)
		case ref.Name == "" || len(ref.Name) > MaxSubjectBytes:
			return s, nil, Refuse(InvalidSchema, "the reference to %.200q needs a name of at most %d bytes: that by which the schema means it",
				ref.Subject, MaxSubjectBytes)
		}
		s.References[i].Number = v.Number
	}
	parsed, err := r.Parse(s)
	if err != nil {
		return s, nil, err
	}
	s.Text = parsed.Text()
	return s, parsed, nil
}

// Parse parses a schema with all its references. Error: InvalidSchema.
func (r *Registry) Parse(s Schema) (Parsed, error) {
	language := r.languages[s.language()]
	if language == nil {
		return nil, Refuse(InvalidSchema, "%.40q is no type of schemas; they are %v", s.Type, r.Types())
	}
	return Parse(language, s, func(ref Reference) (Schema, error) {
		if v := r.at(ref.place()); v != nil {
			return v.Schema, nil
		}
		return Schema{}, Refuse(InvalidSchema, "the reference %.200q leads to a version that is gone", ref.Name)
	})
}

// Parse parses a schema of a language, and calls find for its references. Errors: InvalidSchema, and those of find.
func Parse(language Language, s Schema, find func(Reference) (Schema, error)) (Parsed, error) {
	g := gathering{find: find, chosen: map[string]Reference{}, seen: map[string]bool{}}
	if err := g.gather(s.References); err != nil {
		return nil, err
	}
	parsed, err := language.Parse(s.Text, g.sources)
	if err != nil {
		return nil, Refuse(InvalidSchema, "this is no valid schema of the type %s: %v", s.language(), err)
	}
	return parsed, nil
}

// Texts is Parse for callers that read the texts themselves. It returns the references of s in dependency order, and then s. Avro
// texts lack the attributes that readers must ignore, such as an invalid logical type.
func Texts(language Language, s Schema, find func(Reference) (Schema, error)) ([]Source, error) {
	k := keeping{Language: language}
	parsed, err := Parse(&k, s, find)
	if cleaned, ok := parsed.(interface{ Sources() []Source }); ok {
		return cleaned.Sources(), nil
	}
	return k.texts, err
}

type keeping struct {
	Language
	texts []Source
}

func (k *keeping) Parse(text string, referenced []Source) (Parsed, error) {
	k.texts = append(slices.Clone(referenced), Source{Text: text})
	return k.Language.Parse(text, referenced)
}

// gathering collects the references of a schema. If one name is referenced in several versions, the nearest wins, and of those
// the first.
type gathering struct {
	find    func(Reference) (Schema, error)
	seen    map[string]bool
	sources []Source
	bytes   int
	chosen  map[string]Reference
}

func (g *gathering) gather(refs []Reference) error {
	for _, ref := range refs {
		if _, ok := g.chosen[ref.Name]; !ok {
			g.chosen[ref.Name] = ref
		}
	}
	for _, ref := range refs {
		if g.seen[ref.Name] {
			continue
		}
		g.seen[ref.Name] = true
		v, err := g.find(g.chosen[ref.Name])
		if err != nil {
			return err
		}
		g.bytes += len(v.Text)
		if len(g.seen) > MaxReferenced || g.bytes > MaxReferencedBytes {
			return tooManyReferenced()
		}
		if err := g.gather(v.References); err != nil {
			return err
		}
		g.sources = append(g.sources, Source{ref.Name, v.Text})
	}
	return nil
}

func tooManyReferenced() error {
	return Refuse(InvalidSchema, "the schema needs more than %d others, or more than %d bytes of them; refer to fewer",
		MaxReferenced, MaxReferencedBytes)
}
