/** The archives that hold the code of services. */
export {}
