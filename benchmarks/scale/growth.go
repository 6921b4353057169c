package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

const (
	// times is the ratio of the two sizes.
	times = 10
	// tolerated is how much faster than the work a cost may seem to grow before it is reported: repetitions vary by that much.
	tolerated = 1.25
)

// work says how much more there is to do in a step at the larger size.
type work float64

const (
	sameWork work = 1
	moreWork work = times
)

// cost is one figure of one step of a part.
type cost struct {
	part, step, figure string
	work               work
}

func (k cost) subject(size int) string { return fmt.Sprintf("%s=%d/%s", k.part, size, k.step) }

// growth has the results, and knows which of their figures are costs.
type growth struct {
	out   *measure.Results
	costs []cost
}

func (g *growth) know(k cost) {
	if !slices.Contains(g.costs, k) {
		g.costs = append(g.costs, k)
	}
}

// conclude compares the growth of each cost with that of its work.
func (g *growth) conclude(c settings) {
	var faster []string
	for _, k := range g.costs {
		p := parts[k.part]
		size := p.size(c)
		small, large := g.out.MedianOf(k.subject(size/times), k.figure), g.out.MedianOf(k.subject(size), k.figure)
		switch {
		case p.once:
			g.out.Note("%s of %s = %.4g; extrapolated in a straight line, not measured: %.4g at %d",
				k.figure, k.subject(size), large, large*float64(k.work), size*times)
		case small == 0:
			g.out.Note("growth %s of %s/%s: too little to measure → %.4g", k.figure, k.part, k.step, large)
		default:
			ratio := large / small / float64(k.work)
			g.out.Note("growth %s of %s/%s: %.4g → %.4g for %g times the work = %.2f (has to be ≤ 1)",
				k.figure, k.part, k.step, small, large, k.work, ratio)
			if ratio > tolerated {
				faster = append(faster, fmt.Sprintf("%s of %s/%s (%.2f)", k.figure, k.part, k.step, ratio))
			}
		}
	}
	if slices.ContainsFunc(g.costs, func(k cost) bool { return k.part == "copy" }) {
		g.concludeCopy(c)
	}
	if len(faster) == 0 {
		faster = []string{"nothing"}
	}
	g.out.Note("grows faster than the work, by more than %g: %s", tolerated, strings.Join(faster, ", "))
}
