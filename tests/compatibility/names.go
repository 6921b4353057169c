package compatibility

import (
	"cmp"
	"go/types"
	"slices"
	"strings"
)

// name is one exported name of the public API.
type name struct {
	path   string       // cluster.Member.Close
	kind   string       // const, var, func, type, field or method
	object types.Object // its declaration, which several names share through aliases and embedding
	owner  *name        // the type of a field or a method
}

// folderOf returns the folder of a package of this module, and the import path of any other.
func folderOf(pkg *types.Package) string { return strings.TrimPrefix(pkg.Path(), module) }

// pathOf names what a package declares: cluster.Member.
func pathOf(o types.Object) string { return folderOf(o.Pkg()) + "." + o.Name() }

func isOurs(o types.Object) bool { return o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path(), module) }

// namesOf returns every public name of the packages, sorted by path.
func namesOf(p Public, packages []*types.Package) []*name {
	var all []*name
	for _, pkg := range packages {
		for _, o := range p.objects(pkg) {
			all = append(all, &name{path: pathOf(o), kind: kindOf(o), object: o})
		}
	}
	hidden := make(map[*types.TypeName]bool)
	for i := 0; i < len(all); i++ { // the list grows, since a member may have members
		n := all[i]
		all = append(all, membersOf(n, n.path, n.ownType())...)
		// A program cannot name an unexported type, but can use the members of a value that it is given.
		for _, t := range n.mentions() {
			if isOurs(t) && !t.Exported() && !hidden[t] {
				hidden[t] = true
				all = append(all, membersOf(n, pathOf(t), t.Type())...)
			}
		}
	}
	slices.SortFunc(all, func(a, b *name) int { return cmp.Compare(a.path, b.path) })
	return all
}

func kindOf(o types.Object) string {
	switch o := o.(type) {
	case *types.Const:
		return "const"
	case *types.TypeName:
		return "type"
	case *types.Func:
		if o.Signature().Recv() != nil {
			return "method"
		}
		return "func"
	case *types.Var:
		if o.IsField() {
			return "field"
		}
	}
	return "var"
}

// ownType returns the type whose members are listed below a name: the type that it declares, or the anonymous struct or interface
// of a field or a variable. It is nil for other names.
func (n *name) ownType() types.Type {
	t := n.object.Type()
	if n.kind == "type" {
		return t
	}
	for {
		switch u := t.(type) {
		case *types.Struct, *types.Interface:
			return t
		case interface{ Elem() types.Type }:
			t = u.Elem()
		default:
			return nil
		}
	}
}

// membersOf returns the exported fields and methods that a selector finds on t, promoted ones too.
func membersOf(owner *name, prefix string, t types.Type) (members []*name) {
	if t == nil {
		return nil
	}
	candidates := memberCandidates(t, make(map[types.Type]bool))
	slices.Sort(candidates)
	for _, candidate := range slices.Compact(candidates) {
		o, _, _ := types.LookupFieldOrMethod(t, true, nil, candidate)
		if o != nil && !growsWithGo(o) { // nil: two embedded types have it
			members = append(members, &name{path: prefix + "." + candidate, kind: kindOf(o), object: origin(o), owner: owner})
		}
	}
	return members
}

func memberCandidates(t types.Type, seen map[types.Type]bool) (names []string) {
	if pointer, ok := types.Unalias(t).(*types.Pointer); ok {
		t = pointer.Elem()
	}
	if seen[t] {
		return nil
	}
	seen[t] = true
	add := func(o types.Object) {
		if o.Exported() {
			names = append(names, o.Name())
		}
	}
	if named, ok := types.Unalias(t).(*types.Named); ok {
		for m := range named.Methods() {
			add(m)
		}
	}
	switch u := t.Underlying().(type) {
	case *types.Interface:
		for m := range u.Methods() {
			add(m)
		}
	case *types.Struct:
		for f := range u.Fields() {
			if add(f); f.Embedded() {
				names = append(names, memberCandidates(f.Type(), seen)...)
			}
		}
	}
	return names
}

// growsWithGo reports whether a member belongs to a concrete type of the standard library. Such types gain members from one version
// of Go to the next, and the list must be the same for all. Interfaces there never change.
func growsWithGo(o types.Object) bool {
	if o.Pkg() == nil {
		return false
	}
	host, _, _ := strings.Cut(o.Pkg().Path(), "/")
	return !strings.Contains(host, ".") && !isInterfaceMethod(o)
}

func isInterfaceMethod(o types.Object) bool {
	f, ok := o.(*types.Func)
	return ok && f.Signature().Recv() != nil && types.IsInterface(f.Signature().Recv().Type())
}

// origin returns the declaration of what belongs to an instance of a generic type.
func origin(o types.Object) types.Object {
	switch o := o.(type) {
	case *types.Func:
		return o.Origin()
	case *types.Var:
		return o.Origin()
	}
	return o
}

// mentions returns the types that the declaration of a name spells out. Those in a type's fields and methods belong to these.
func (n *name) mentions() []*types.TypeName {
	t := n.object.Type()
	if alias, ok := t.(*types.Alias); ok && n.kind == "type" {
		return typeNamesIn(alias.Rhs())
	} else if n.kind == "type" {
		return typeNamesIn(t.Underlying())
	}
	return typeNamesIn(t)
}

func typeNamesIn(t types.Type) (found []*types.TypeName) {
	switch t := t.(type) {
	case interface {
		Obj() *types.TypeName
		TypeArgs() *types.TypeList
	}: // named types and aliases
		found = append(found, t.Obj())
		for arg := range t.TypeArgs().Types() {
			found = append(found, typeNamesIn(arg)...)
		}
	case *types.Signature:
		for p := range t.TypeParams().TypeParams() {
			found = append(found, typeNamesIn(p.Constraint())...)
		}
		found = slices.Concat(found, typeNamesIn(t.Params()), typeNamesIn(t.Results()))
	case *types.Tuple:
		for v := range t.Variables() {
			found = append(found, typeNamesIn(v.Type())...)
		}
	case *types.Map:
		return append(typeNamesIn(t.Key()), typeNamesIn(t.Elem())...)
	case interface{ Elem() types.Type }:
		return typeNamesIn(t.Elem())
	}
	return found
}
