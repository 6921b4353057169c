package compatibility

import (
	"fmt"
	"go/types"
	"path"
	"slices"
	"strings"
)

// contract is the folder of the code that is generated from the gRPC contract.
const contract = "proto/api/v1"

// conventionalMethods are called by the standard library, not by name.
var conventionalMethods = []string{
	"Error", "Unwrap", "Is", "As", "String", "GoString", "Format", "LogValue",
	"MarshalJSON", "UnmarshalJSON", "MarshalText", "UnmarshalText", "MarshalBinary", "UnmarshalBinary",
}

// admission decides which new names may be promised: those that the manual or an example uses, and those that come with them.
type admission struct {
	build    *build
	listing  Listing
	admitted map[*name]bool
	// objects has the declarations of the admitted names, and the types that the new ones among them mention.
	objects map[types.Object]bool
}

// unusedNames finds the names with the status new that neither the manual nor an example needs.
func unusedNames(b *build, l Listing) ([]string, error) {
	a := &admission{build: b, listing: l, admitted: make(map[*name]bool), objects: make(map[types.Object]bool)}
	var open []*name
	for _, n := range b.names {
		if l[n.path].isReleased() {
			a.admitted[n], a.objects[n.object] = true, true
		} else if l[n.path].status == statusNew && !a.isGenerated(n) {
			open = append(open, n)
		}
	}
	if len(open) == 0 {
		return nil, nil
	}
	m, err := readManual(b)
	if err != nil {
		return nil, err
	}
	open = a.admit(open, m.uses)
	for before := 0; before != len(open); { // an admitted method brings its result's type, and that type its String method
		before, open = len(open), a.admit(open, a.comesWithAnother)
	}
	var problems []string
	for _, n := range open {
		problems = append(problems, fmt.Sprintf("neither the manual nor an example uses the new name %s. Unexport it; or use it in an "+
			"Example function, in cmd/examples or in a Go block of the manual; or describe it there as `%s`; or add a paragraph "+
			"that begins with %q to its doc comment, and run go test ./tests/compatibility -rewrite", n.path, spelling(n), unstableMark))
	}
	return problems, nil
}

// spelling is how a program or a page writes a name: client.Group.Close.
func spelling(n *name) string {
	top := n
	for top.owner != nil {
		top = top.owner
	}
	_, local, _ := strings.Cut(path.Base(n.path), ".")
	return top.object.Pkg().Name() + "." + local
}

// admit admits the names for which the test holds, and returns the others.
func (a *admission) admit(open []*name, test func(*name) bool) (left []*name) {
	for _, n := range open {
		if !test(n) {
			left = append(left, n)
			continue
		}
		a.admitted[n], a.objects[n.object] = true, true
		for _, t := range n.mentions() {
			a.objects[t] = true
		}
	}
	return left
}

// isGenerated reports whether a name follows from the gRPC contract. One new field there makes several names in Go, the .proto files
// are their reference, and promised_contract.txt shows and holds each addition.
func (a *admission) isGenerated(n *name) bool {
	for n.owner != nil {
		n = n.owner
	}
	file, _ := a.build.position(n.object)
	return path.Dir(file) == contract && strings.HasSuffix(file, ".pb.go")
}

// comesWithAnother reports whether a program needs a name without ever writing it.
func (a *admission) comesWithAnother(n *name) bool {
	if n.owner == nil {
		return a.objects[n.object] // a type in the signature of an admitted name
	}
	if !a.admitted[n.owner] {
		return false
	}
	isPromoted := a.objects[n.object] // or reached through an alias: it is admitted under another name
	ofNewInterface := isInterfaceMethod(n.object) && !a.listing[n.owner.path].isReleased()
	isConventional := n.kind == "method" && slices.Contains(conventionalMethods, n.object.Name())
	return isPromoted || ofNewInterface || isConventional || a.implementsAdmitted(n)
}

// implementsAdmitted reports whether a method is one of those with which its type implements an admitted interface.
func (a *admission) implementsAdmitted(n *name) bool {
	if n.kind != "method" || n.owner.kind != "type" || a.listing[n.owner.path].isReleased() {
		return false // or any released type could gain a Close
	}
	return slices.ContainsFunc(a.build.names, func(required *name) bool {
		if !a.admitted[required] || required.object.Name() != n.object.Name() || required.owner == nil {
			return false
		}
		methods, ok := required.owner.object.Type().Underlying().(*types.Interface)
		return ok && types.Implements(types.NewPointer(n.owner.object.Type()), methods)
	})
}
