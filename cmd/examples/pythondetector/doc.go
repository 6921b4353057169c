// Command pythondetector runs a Python program between two topics. The node starts it, and restarts it when it crashes: one
// reading makes it crash, and goes to the dead-letter topic. It needs python3.
//
//	readings (JSON) → detector.py → alerts
//
// A server does the same with the files of this folder:
//
//	millstream dev --connect-program 'detector=python3 detector.py'
//	millstream connect create detector.json
//
// Such a program loses its memory in a crash. For durable state use a worker: see docs/process/python.md and cmd/examples/detectors.
package main
