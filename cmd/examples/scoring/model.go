package main

import (
	"math"
	"math/rand/v2"
)

// example is a payment labelled as fraud or not.
type example struct {
	Payment
	fraud bool
}

// generate generates payments, deterministically for a seed. One in ten is fraud; those tend to be larger, further from home and
// at night.
func generate(seed uint64, n int) []example {
	rng := rand.New(rand.NewPCG(seed, 1))
	all := make([]example, n)
	for i := range all {
		euros, km, night, fraud := 3.0, 2.0, 0.1, rng.IntN(10) == 0
		if fraud {
			euros, km, night = 4.8, 4.5, 0.5
		}
		all[i] = example{Payment{
			Number: i + 1, Euros: math.Ceil(math.Exp(euros + 0.9*rng.NormFloat64())), Km: math.Ceil(math.Exp(km + 1.3*rng.NormFloat64())),
			Night: rng.Float64() < night,
		}, fraud}
	}
	return all
}

// model is a logistic regression: a weight for each feature.
type model [4]float64

// features are scaled to similar magnitudes, so that the fit converges quickly.
func features(p Payment) [4]float64 {
	f := [4]float64{1, math.Log1p(p.Euros) - 3, math.Log1p(p.Km) - 2}
	if p.Night {
		f[3] = 1
	}
	return f
}

// risk is the probability of fraud.
func (m model) risk(f [4]float64) float64 {
	sum := 0.0
	for i, x := range f {
		sum += m[i] * x
	}
	return 1 / (1 + math.Exp(-sum))
}

// fit finds the weights by gradient descent.
func fit(examples []example) (m model) {
	const rounds, step = 300, 2.0
	all := make([][4]float64, len(examples))
	for i, e := range examples {
		all[i] = features(e.Payment)
	}
	for range rounds {
		before := m
		for i, f := range all {
			miss := before.risk(f)
			if examples[i].fraud {
				miss--
			}
			for j, x := range f {
				m[j] -= step * miss * x / float64(len(all))
			}
		}
	}
	return m
}
