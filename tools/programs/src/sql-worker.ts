/** The threads of the databases, as a program to be bundled. */
import '@cluster/sql/worker';
