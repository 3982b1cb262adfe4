/** @packageDocumentation Internals, for tests and tools. They may change in any release. */
