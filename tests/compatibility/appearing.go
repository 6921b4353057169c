package compatibility

import (
	"go/types"
	"slices"
	"strings"
)

// appearing collects the types of this module that a user's program meets.
type appearing struct {
	named map[types.Object]bool // types of inner packages that a public one has a name for
	seen  map[types.Type]bool
	types []string // state.Entry
	// unstable names promise nothing, so the types in them need not be public.
	unstable map[types.Object]bool
}

// appearingTypes returns the types that appear in what is public of the packages: as a parameter, a result, a field, or in
// any of those. Each stands once, in order. A type that a public package has an alias for is left out: users know it by
// that.
func appearingTypes(p Public, packages []*types.Package, unstable map[types.Object]bool) []string {
	a := appearing{named: make(map[types.Object]bool), seen: make(map[types.Type]bool), unstable: unstable}
	var all []types.Object
	for _, pkg := range packages {
		all = append(all, p.objects(pkg)...)
	}
	all = slices.DeleteFunc(all, func(o types.Object) bool { return unstable[o] })
	for _, o := range all {
		if alias, ok := o.Type().(*types.Alias); ok && o == alias.Obj() {
			if t, ok := types.Unalias(alias).(*types.Named); ok {
				a.named[t.Obj()] = true
			}
		}
	}
	for _, o := range all {
		a.visit(o.Type())
	}
	slices.Sort(a.types)
	return slices.Compact(a.types)
}

func (a *appearing) visit(t types.Type) {
	if t == nil || a.seen[t] {
		return
	}
	a.seen[t] = true
	switch t := t.(type) {
	case *types.Alias:
		a.name(t.Obj())
		a.visit(types.Unalias(t))
	case *types.Named:
		for arg := range t.TypeArgs().Types() {
			a.visit(arg)
		}
		if a.name(t.Obj()) {
			a.visit(t.Underlying())
			for m := range t.Methods() {
				a.member(m)
			}
		}
	case *types.Signature:
		for p := range t.TypeParams().TypeParams() {
			a.visit(p.Constraint())
		}
		a.visit(t.Params())
		a.visit(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			a.visit(v.Type())
		}
	case *types.Struct:
		for f := range t.Fields() {
			a.member(f)
		}
	case *types.Interface:
		for m := range t.ExplicitMethods() {
			a.member(m)
		}
		for e := range t.EmbeddedTypes() {
			a.visit(e)
		}
	case *types.Map:
		a.visit(t.Key())
		a.visit(t.Elem())
	case interface{ Elem() types.Type }: // pointers, slices, arrays and channels
		a.visit(t.Elem())
	}
}

// member visits a field or a method that users see.
func (a *appearing) member(o types.Object) {
	if o.Exported() && !a.unstable[origin(o)] {
		a.visit(o.Type())
	}
}

// name notes a type that users can name. It reports whether there is more to see behind it: an exported type of ours.
func (a *appearing) name(o *types.TypeName) bool {
	if o.Pkg() == nil || !o.Exported() {
		return false
	}
	dir, ours := strings.CutPrefix(o.Pkg().Path(), module)
	if ours && !a.named[o] {
		a.types = append(a.types, dir+"."+o.Name())
	}
	return ours
}
