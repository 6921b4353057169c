export {diffLines} from 'diff';
