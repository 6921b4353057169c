// Package diagnosis measures what slows the tasks of an application down, and says so in words.
//
//	a task's actor → Meter → app.Load ┐
//	its observer → ErrorLog           ┴→ app.Description of all hosts → Explain → skew and findings
//
// Invariants: a Meter and an ErrorLog have a fixed size; a task that is stuck in one state is measured without its help.
//
// It must not read a clock, or cost a task anything per record that succeeds.
package diagnosis
