package drawing

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// declared leaves out what is only possible, because a text has no counts that would tell whether it is used.
func (o *Overview) declared() (boxes []Box, links [][2]int) {
	boxes = slices.DeleteFunc(slices.Clone(o.Boxes), func(b Box) bool { return b.Undeclared && b.Kind == kindTopic })
	index := func(operator string) int {
		return slices.IndexFunc(boxes, func(b Box) bool { return b.Operator == operator })
	}
	for _, l := range o.Links {
		if link := [2]int{index(l.From), index(l.To)}; !l.Possible && !slices.Contains(links, link) {
			links = append(links, link)
		}
	}
	return boxes, links
}

// ASCII lists each box that is not a topic, with the topics that it reads and all that it writes to.
func (o *Overview) ASCII(app string) string {
	var s strings.Builder
	s.WriteString(app + "\n")
	boxes, links := o.declared()
	for i, b := range boxes {
		isCopied := func(l [2]int) bool { return l[0] == i && boxes[l[1]].Kind == kindTopic }
		if b.Kind == kindTopic && !slices.ContainsFunc(links, isCopied) {
			continue
		}
		fmt.Fprintf(&s, "\n%s %s\n", b.Kind, b.Title)
		for _, l := range links {
			if from := boxes[l[0]]; l[1] == i && from.Kind == kindTopic {
				fmt.Fprintf(&s, "  <== %s\n", from.Title)
			}
		}
		for _, l := range links {
			if to := boxes[l[1]]; l[0] == i && to.Kind == kindTopic {
				fmt.Fprintf(&s, "  ==> %s\n", to.Title)
			} else if l[0] == i {
				fmt.Fprintf(&s, "  --> %s %s\n", to.Kind, to.Title)
			}
		}
	}
	if slices.ContainsFunc(boxes, func(b Box) bool { return b.Undeclared }) {
		s.WriteString("\nA worker does not declare what its types send to each other; the console draws what they have sent.\n")
	}
	return s.String()
}

// Mermaid draws a flowchart, with topics as stadiums.
func (o *Overview) Mermaid() string {
	var s strings.Builder
	s.WriteString("flowchart TD\n")
	boxes, links := o.declared()
	for i, b := range boxes {
		form := "  n%d[\"%s\"]\n"
		if b.Kind == kindTopic {
			form = "  n%d([\"%s\"])\n"
		}
		fmt.Fprintf(&s, form, i, strings.NewReplacer(`"`, "#quot;", "<", "#lt;", ">", "#gt;").Replace(b.Title))
	}
	for _, l := range links {
		fmt.Fprintf(&s, "  n%d --> n%d\n", l[0], l[1])
	}
	return s.String()
}

// Dot draws a graph for Graphviz, with topics as ellipses.
func (o *Overview) Dot(app string) string {
	var s strings.Builder
	fmt.Fprintf(&s, "digraph %s {\n  node [shape=box];\n", strconv.Quote(app))
	boxes, links := o.declared()
	for i, b := range boxes {
		shape := ""
		if b.Kind == kindTopic {
			shape = ", shape=ellipse"
		}
		fmt.Fprintf(&s, "  n%d [label=%s%s];\n", i, strconv.Quote(b.Title), shape)
	}
	for _, l := range links {
		fmt.Fprintf(&s, "  n%d -> n%d;\n", l[0], l[1])
	}
	return s.String() + "}\n"
}
